#include "src/services/mount/wire/frames.h"

#include <algorithm>
#include <cstring>

#include "src/base/wire.h"
#include "src/services/mount/tree/record_fields.h"

namespace cairn::mount::wire {

// A last field that is left out while it is 0.
template <class T>
struct NonZero {
  T& value;
  friend void Fields(auto& io, const NonZero& v) {
    io(v.value);
    io.Check(v.value != T{});
  }
};
template <class T>
void AddedField(auto& io, T& value) {
  io.Tail(value != T{}, NonZero<T>{value});
}

void Fields(auto& io, Is<Identity> auto& v) { io(v.cluster, v.group); }
void Fields(auto& io, Is<Space> auto& v) {
  io(v.total_bytes, v.free_bytes, v.inodes, v.full);
  io.Tail(v.upgraded, v.upgraded, v.full_subtrees);
}
void Fields(auto& io, Is<LockRequest::Lock> auto& v) { io(v.id, v.mode); }
void Fields(auto& io, Is<Release::Lock> auto& v) { io(v.id, v.grant, v.keep); }

void Fields(auto& io, Is<Hello> auto& v) {
  io(v.version);
  if (!IsKnownVersion(v.version)) return io.SkipRest();
  io(v.name, v.user, v.password, v.host, v.read_only, v.identity, v.session);
  io.Tail(!v.path.empty() || !v.snapshot.empty(), v.path, v.root);
  io.Tail(!v.snapshot.empty(), v.snapshot, v.snapshot_number);
}
void Fields(auto& io, Is<Join> auto& v) { io(v.ticket); }
void Fields(auto& io, Is<KeepAlive> auto& v) { io(v.call); }
void Fields(auto& io, Is<LockRequest> auto& v) { io(v.locks); }
void Fields(auto& io, Is<Release> auto& v) {
  io(v.call, v.locks);
  io.Tail(!v.offers.empty() || v.after != 0, v.offers);
  AddedField(io, v.after);
}
void Fields(auto& io, Is<List> auto& v) {
  io(v.call, v.directory, v.from, v.limit);
  AddedField(io, v.snapshot);
}
void Fields(auto& io, Is<Probe> auto& v) { io(v.call, v.session); }
void Fields(auto& /*io*/, Is<Goodbye> auto& /*v*/) {}
void Fields(auto& io, Is<Change> auto& v) { io(v.number, v.item); }
void Fields(auto& io, Is<Read> auto& v) {
  io(v.call, v.ino, v.offset, v.length);
  AddedField(io, v.snapshot);
}
void Fields(auto& io, Is<Inspect> auto& v) { io(v.call, v.snapshot, v.ino); }
void Fields(auto& io, Is<Seek> auto& v) { io(v.call, v.snapshot, v.ino, v.offset, v.hole); }
void Fields(auto& io, Is<Flushed> auto& v) { io(v.number); }
void Fields(auto& io, Is<Paused> auto& v) { io(v.number); }

void Fields(auto& io, Is<Welcome> auto& v) {
  io(v.identity, v.session, v.applied, v.lease_ms, v.read_only, v.ticket);
  const bool third = v.extra_connections > 0 || v.snapshot != 0;
  io.Tail(v.root != kRootIno || v.squashed || third, v.root, v.squashed);
  io.Tail(third, v.extra_connections);
  AddedField(io, v.snapshot);
}
void Fields(auto& io, Is<Farewell> auto& v) { io(v.cause, v.message); }
void Fields(auto& io, Is<Alive> auto& v) { io(v.call, v.space); }
void Fields(auto& io, Is<Granted> auto& v) {
  io(v.id, v.gone);
  if (v.gone) return;
  io(v.mode, v.grant);
  v.id.part == LockPart::kFileLocks ? io(v.file_locks) : io(v.inode, v.xattrs);
}
void Fields(auto& io, Is<Revoke> auto& v) { io(v.id, v.grant, v.keep); }
void Fields(auto& io, Is<Released> auto& v) { io(v.call); }
void Fields(auto& io, Is<Listed> auto& v) {
  io(v.call, v.entries, v.more);
  AddedField(io, v.gone);
}
void Fields(auto& io, Is<Probed> auto& v) { io(v.call, v.ended); }
void Fields(auto& io, Is<Confirmed> auto& v) { io(v.number); }
void Fields(auto& io, Is<Data> auto& v) { io(v.call, v.failed); }
void Fields(auto& io, Is<Inspected> auto& v) { io(v.call, v.gone, v.inode, v.xattrs); }
void Fields(auto& io, Is<Sought> auto& v) { io(v.call, v.offset, v.more, v.gone, v.stored); }
void Fields(auto& io, Is<Flush> auto& v) { io(v.number); }

namespace {

bool IsSound(LockId id, LockMode mode, LockMode least, LockMode most) {
  return id.part <= LockPart::kFileLocks && least <= mode && mode <= most;
}

bool IsSound(const auto& /*frame*/) { return true; }
bool IsSound(const LockRequest& request) {
  return request.locks.size() <= kMaxLocksPerFrame &&
         std::ranges::all_of(request.locks, [](const LockRequest::Lock& lock) {
           return IsSound(lock.id, lock.mode, LockMode::kShared, LockMode::kExclusive);
         });
}
bool IsSound(const Release& release) {
  return std::max(release.locks.size(), release.offers.size()) <= kMaxLocksPerFrame &&
         std::ranges::all_of(release.locks, [](const Release::Lock& lock) {
           return IsSound(lock.id, lock.keep, LockMode::kNone, LockMode::kExclusive);
         });
}
bool IsSound(const Hello& hello) {
  if (!hello.snapshot.empty() && !(hello.read_only && IsValidName(hello.snapshot))) return false;
  return hello.path.empty() || NormalPath(hello.path) == hello.path;
}
bool IsSound(const Seek& seek) { return seek.offset <= kMaxFileBytes; }
bool IsSound(const List& list) {
  return list.from.size() <= kMaxNameBytes + 1 && list.limit >= 1 && list.limit <= kMaxListed;
}
bool IsSound(const Read& read) {
  return read.length >= 1 && read.length <= kMaxDataBytes &&
         read.offset <= kMaxFileBytes - read.length;
}
bool IsSound(const Farewell& farewell) { return farewell.cause <= Farewell::Cause::kFenced; }
bool IsSound(const Granted& granted) {
  return IsSound(granted.id, granted.mode, LockMode::kShared, LockMode::kExclusive);
}
bool IsSound(const Revoke& revoke) {
  return IsSound(revoke.id, revoke.keep, LockMode::kNone, LockMode::kShared);
}
bool IsSound(const Listed& listed) {
  const std::string* previous = nullptr;
  for (const auto& [name, entry] : listed.entries) {
    if (!IsValidName(name) || (previous != nullptr && name <= *previous)) return false;
    previous = &name;
  }
  return listed.entries.size() <= kMaxListed && (!listed.more || previous != nullptr);
}

bool GoesWith(const Frame& frame, size_t data_bytes) {
  if (const auto* change = std::get_if<Change>(&frame))
    return data_bytes == DataBytes(change->item) && data_bytes <= kMaxDataBytes;
  return data_bytes <= (std::holds_alternative<Data>(frame) ? kMaxDataBytes : 0);
}

}  // namespace

Head DecodeHead(std::string_view at_least_head_bytes) {
  WireReader from(at_least_head_bytes);
  return {.field_bytes = from.U32(), .data_bytes = from.U32()};
}

void Encode(const Frame& frame, size_t data_bytes, std::string* to) {
  const size_t start = to->size();
  WireWriter writer(to);
  writer.U32(0);
  writer.U32(static_cast<uint32_t>(data_bytes));
  codec::Append(to, frame);
  const auto field_bytes = static_cast<uint32_t>(to->size() - start - kHeadBytes);
  std::memcpy(to->data() + start, &field_bytes, sizeof field_bytes);
}

std::optional<Frame> Decode(std::string_view fields, size_t data_bytes) {
  std::optional<Frame> frame = codec::Parse<Frame>(fields);
  const auto is_sound = [](const auto& held) { return IsSound(held); };
  if (frame && !(GoesWith(*frame, data_bytes) && std::visit(is_sound, *frame))) frame.reset();
  return frame;
}

}  // namespace cairn::mount::wire
