#include "src/services/mount/wire/frames.h"

#include <concepts>
#include <cstring>
#include <type_traits>

#include "src/base/wire.h"

namespace cairn::mount::wire {
namespace {

template <class T, class U>
concept Is = std::same_as<std::remove_const_t<T>, U>;

// Passes the fields of a frame, in their order, to a FieldWriter or a FieldReader. A condition may
// depend on earlier fields.
// clang-format off
void Visit(auto& v, Is<Identity> auto& f) { v(f.cluster, f.group); }
void Visit(auto& v, Is<Space> auto& f) { v(f.total_bytes, f.free_bytes, f.inodes, f.full); }
void Visit(auto& v, Is<LockId> auto& f) { v(f.ino, f.part); }
void Visit(auto& v, Is<Want::Lock> auto& f) { v(f.id, f.mode); }
void Visit(auto& v, Is<Release::Lock> auto& f) { v(f.id, f.grant, f.keep); }
void Visit(auto& v, Is<std::pair<std::string, Entry>> auto& f) { v(f.first, f.second); }

void Visit(auto& v, Is<Hello> auto& f) {
  v(f.version);
  if (f.version != kProtocolVersion) return v.SkipRest();
  v(f.name, f.user, f.password, f.host, f.read_only, f.identity, f.session);
}
void Visit(auto& v, Is<Join> auto& f) { v(f.ticket); }
void Visit(auto& v, Is<KeepAlive> auto& f) { v(f.call); }
void Visit(auto& v, Is<Want> auto& f) { v(f.locks); }
void Visit(auto& v, Is<Release> auto& f) { v(f.call, f.locks); }
void Visit(auto& v, Is<List> auto& f) { v(f.call, f.directory, f.from, f.limit); }
void Visit(auto& v, Is<Probe> auto& f) { v(f.call, f.session); }
void Visit(auto& /*v*/, Is<Goodbye> auto& /*f*/) {}
void Visit(auto& v, Is<Change> auto& f) { v(f.number, f.item); }
void Visit(auto& v, Is<Read> auto& f) { v(f.call, f.ino, f.offset, f.length); }

void Visit(auto& v, Is<Welcome> auto& f) {
  v(f.identity, f.session, f.applied, f.lease_ms, f.read_only, f.ticket);
}
void Visit(auto& v, Is<Farewell> auto& f) { v(f.cause, f.message); }
void Visit(auto& v, Is<Alive> auto& f) { v(f.call, f.space); }
void Visit(auto& v, Is<Granted> auto& f) {
  v(f.id, f.gone);
  if (f.gone) return;
  v(f.mode, f.grant);
  if (f.id.part == LockPart::kFileLocks) return v(f.file_locks);
  v(f.inode, f.xattrs);
}
void Visit(auto& v, Is<Revoke> auto& f) { v(f.id, f.grant, f.keep); }
void Visit(auto& v, Is<Released> auto& f) { v(f.call); }
void Visit(auto& v, Is<Listed> auto& f) { v(f.call, f.entries, f.more); }
void Visit(auto& v, Is<Probed> auto& f) { v(f.call, f.ended); }
void Visit(auto& v, Is<Confirmed> auto& f) { v(f.number); }
void Visit(auto& v, Is<Data> auto& f) { v(f.call, f.failed); }

// The highest value of each type that is sent as a varint.
constexpr uint64_t Highest(bool) { return 1; }
constexpr uint64_t Highest(uint32_t) { return UINT32_MAX; }
constexpr uint64_t Highest(uint64_t) { return UINT64_MAX; }
constexpr uint64_t Highest(LockPart) { return static_cast<uint64_t>(LockPart::kFileLocks); }
constexpr uint64_t Highest(LockMode) { return static_cast<uint64_t>(LockMode::kExclusive); }
constexpr uint64_t Highest(Farewell::Cause) {
  return static_cast<uint64_t>(Farewell::Cause::kSessionEnded);
}
// clang-format on

template <class T>
concept Number = std::is_integral_v<T> || std::is_enum_v<T>;
template <class T>
concept Id = Is<T, Ino> || Is<T, SessionId>;
template <class T>
concept Record = Is<T, Inode> || Is<T, Entry> || Is<T, Xattrs> || Is<T, FileLocks> || Is<T, Item>;
template <class T>
concept Sequence = Is<T, std::vector<typename T::value_type>>;

struct FieldWriter {
  void operator()(const auto&... fields) { (Put(fields), ...); }
  void SkipRest() {}

  template <class T>
  void Put(const T& field) {
    if constexpr (Number<T>) {
      to.Varint(static_cast<uint64_t>(field));
    } else if constexpr (Id<T>) {
      to.Varint(field.value);
    } else if constexpr (Is<T, std::string>) {
      to.String(field);
    } else if constexpr (Record<T>) {
      mount::Encode(field, to);
    } else if constexpr (Sequence<T>) {
      to.Varint(field.size());
      for (const auto& element : field) Put(element);
    } else {
      Visit(*this, field);
    }
  }

  WireWriter to;
};

struct FieldReader {
  void operator()(auto&... fields) { (Get(fields), ...); }
  void SkipRest() { from.Bytes(from.rest().size()); }

  template <class T>
  void Get(T& field) {
    if constexpr (Number<T>) {
      const uint64_t value = from.Varint();
      ok = ok && value <= Highest(field);
      if (ok) field = static_cast<T>(value);
    } else if constexpr (Id<T>) {
      field.value = from.Varint();
    } else if constexpr (Is<T, std::string>) {
      field = from.String();
    } else if constexpr (Record<T>) {
      ok = ok && mount::Decode(from, &field);
    } else if constexpr (Sequence<T>) {
      const uint64_t count = from.Varint();
      ok = ok && count <= kMaxLocksPerFrame;
      for (uint64_t i = 0; i < count && ok && from.ok(); ++i) Get(field.emplace_back());
    } else {
      Visit(*this, field);
    }
  }

  WireReader from;
  bool ok = true;
};

bool IsSound(const auto& /*frame*/) { return true; }
bool IsSound(const Want& want) {
  for (const Want::Lock& lock : want.locks)
    if (lock.mode < LockMode::kShared) return false;
  return true;
}
bool IsSound(const List& list) {
  return list.from.size() <= kMaxNameBytes + 1 && list.limit >= 1 && list.limit <= kMaxListed;
}
bool IsSound(const Read& read) {
  return read.length >= 1 && read.length <= kMaxDataBytes &&
         read.offset <= kMaxFileBytes - read.length;
}
bool IsSound(const Granted& granted) { return granted.mode >= LockMode::kShared; }
bool IsSound(const Revoke& revoke) { return revoke.keep < LockMode::kExclusive; }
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

template <size_t... kTypes>
std::optional<Frame> EmptyFrame(size_t type, std::index_sequence<kTypes...> /*types*/) {
  std::optional<Frame> frame;
  ((type == kTypes && (frame.emplace(std::in_place_index<kTypes>), true)) || ...);
  return frame;
}

}  // namespace

Head DecodeHead(std::string_view at_least_head_bytes) {
  WireReader from(at_least_head_bytes);
  return {.field_bytes = from.U32(), .data_bytes = from.U32()};
}

void Encode(const Frame& frame, size_t data_bytes, std::string* to) {
  const size_t start = to->size();
  FieldWriter writer{WireWriter(to)};
  writer.to.U32(0);
  writer.to.U32(static_cast<uint32_t>(data_bytes));
  writer.to.U8(static_cast<uint8_t>(frame.index()));
  std::visit([&](const auto& fields) { Visit(writer, fields); }, frame);
  const auto field_bytes = static_cast<uint32_t>(to->size() - start - kHeadBytes);
  std::memcpy(to->data() + start, &field_bytes, sizeof field_bytes);
}

std::optional<Frame> Decode(std::string_view fields, size_t data_bytes) {
  FieldReader reader{WireReader(fields)};
  std::optional<Frame> frame =
      EmptyFrame(reader.from.U8(), std::make_index_sequence<std::variant_size_v<Frame>>());
  const auto read = [&](auto& to) {
    Visit(reader, to);
    return reader.ok && reader.from.done() && IsSound(to);
  };
  if (frame && !(std::visit(read, *frame) && GoesWith(*frame, data_bytes))) frame.reset();
  return frame;
}

}  // namespace cairn::mount::wire
