#include "src/services/mount/machine/commands.h"

#include <algorithm>

#include "src/services/mount/machine/encrypted.h"
#include "src/services/mount/machine/fill.h"
#include "src/services/mount/machine/stored.h"

namespace cairn::mount {

namespace op {
void Fields(auto& io, Is<Batch> auto& v) { io(v.first, v.items, v.segments, v.inline_data); }
void Fields(auto& io, Is<LockRequest> auto& v) { io(v.id, v.mode); }
void Fields(auto& io, Is<Release> auto& v) { io(v.id, v.grant, v.keep); }
void Fields(auto& io, Is<Probe> auto& v) { io(v.session); }
void Fields(auto&, Is<Renew> auto&) {}
void Fields(auto&, Is<Goodbye> auto&) {}
void Fields(auto& io, Is<Take> auto& v) { io(v.id); }
void Fields(auto& io, Is<Offer> auto& v) { io(v.directory, v.file); }
void Fields(auto& io, Is<Flushed> auto& v) { io(v.number); }
void Fields(auto& io, Is<Paused> auto& v) { io(v.number); }
void Fields(auto& io, Is<ReleaseAfter> auto& v) { io(v.item, v.release); }

std::string_view Batch::cipher_head() const {
  uint64_t bytes = kCipherHeadBytes;
  for (const Item& item : items) bytes += DataBytes(item);
  return std::string_view(inline_data)
      .substr(0, inline_data.size() == bytes ? kCipherHeadBytes : 0);
}
}  // namespace op

namespace cmd {
void Fields(auto& io, Is<Open> auto& v) {
  io(v.cluster, v.life, codec::Fixed(v.time));
  io.Tail(v.upgraded, v.upgraded);
}
void Fields(auto&, Is<Suspend> auto&) {}
void Fields(auto& io, Is<Announce> auto& v) { io(v.member, v.urls); }
void Fields(auto& io, Is<Attach> auto& v) {
  io(v.cluster, v.life, v.session, v.user, v.host, v.lease_seconds, v.read_only);
  io.Tail(v.extended(), v.path, v.root, v.right, v.subtree, v.squashed);
  io.Tail(!v.snapshot.empty(), v.snapshot, v.snapshot_number);
}
void Fields(auto& io, Is<Step> auto& v) { io(v.session, v.link, v.number, v.ops); }
void Fields(auto& io, Is<Evict> auto& v) { io(v.session); }
void Fields(auto& io, Is<Sweep> auto& v) { io(v.floor, v.swept); }
void Fields(auto& io, Is<Forget> auto& v) { io(v.segments); }
void Fields(auto& io, Is<Reap> auto& v) { io(v.orphans, v.remains); }
void Fields(auto& io, Is<Relocate::Moves> auto& v) { io(v.ino, v.chunk, v.pieces); }
void Fields(auto& io, Is<Relocate> auto& v) { io(v.moves, v.segments); }
void Fields(auto& io, Is<Upgrade> auto& v) {
  io.Tail(v.merges || v.locking_readers, v.merges);
  io.Tail(v.locking_readers, v.locking_readers);
}
void Fields(auto&, Is<Flush> auto&) {}
void Fields(auto& io, Is<TakeSnapshot> auto& v) { io(v.name, v.time, v.scheduled); }
void Fields(auto& io, Is<RemoveSnapshot> auto& v) { io(v.number, v.rule); }
void Fields(auto& io, Is<SetSchedule> auto& v) {
  io(v.keep, v.every_seconds);
  io.Tail(v.time != 0 || v.initial, v.time, v.initial);
}
void Fields(auto&, Is<Prune> auto&) {}
void Fields(auto& io, Is<MakeSubtree> auto& v) {
  io(v.path, v.quota, v.mode, v.uid, v.gid, codec::Fixed(v.time));
  io.Tail(v.makes_parents, v.makes_parents);
}
void Fields(auto& io, Is<SetQuota> auto& v) { io(v.path, v.quota); }
void Fields(auto& io, Is<SetPause> auto& v) { io(v.after, v.order); }
}  // namespace cmd

namespace {

// Their numbers rise, and none is empty.
bool HoldExactly(const std::vector<NewSegment>& segments, uint64_t bytes) {
  uint64_t last = 0, total = 0;
  for (const NewSegment& segment : segments) {
    const uint32_t length = segment.slice.length;
    if (segment.number <= last || length == 0) return false;
    if (uint64_t{segment.slice.offset} + length > objects::kExtentBlocks * objects::kBlockDataBytes)
      return false;
    last = segment.number;
    total += length;
  }
  return total == bytes;
}

struct Soundness {
  bool operator()(const auto&) const { return true; }
  bool operator()(const op::Batch& batch) const {
    uint64_t bytes = 0;
    for (const Item& item : batch.items) bytes += DataBytes(item);
    return batch.segments.empty() ? batch.inline_data.size() == batch.cipher_head().size() + bytes
                                  : batch.inline_data.empty() && HoldExactly(batch.segments, bytes);
  }
  bool operator()(const op::LockRequest& request) const {
    return request.id.part <= LockPart::kFileLocks &&
           (request.mode == LockMode::kShared || request.mode == LockMode::kExclusive);
  }
  bool operator()(const op::Release& release) const {
    return release.id.part <= LockPart::kFileLocks && release.keep <= LockMode::kExclusive;
  }
  bool operator()(const op::ReleaseAfter& after) const { return (*this)(after.release); }
  bool operator()(const op::Take& take) const { return take.id.part <= LockPart::kFileLocks; }
  bool operator()(const cmd::Open& open) const { return open.cluster != 0 && open.life != 0; }
  bool operator()(const cmd::Attach& attach) const {
    return attach.cluster != 0 && attach.lease_seconds != 0 &&
           (attach.snapshot.empty() || attach.read_only);
  }
  bool operator()(const cmd::Upgrade& upgrade) const {
    return upgrade.merges || !upgrade.locking_readers;
  }
  bool operator()(const cmd::TakeSnapshot& take) const { return IsValidName(take.name); }
  bool operator()(const cmd::MakeSubtree& make) const {
    return !make.path.empty() && NormalPath(make.path) == make.path;
  }
  bool operator()(const cmd::Step& step) const {
    return std::ranges::all_of(step.ops, [this](const Op& op) { return std::visit(*this, op); });
  }
  bool operator()(const cmd::Fill& fill) const {
    uint64_t bytes = 0, inline_bytes = 0;
    for (const cmd::Fill::Range& range : fill.ranges) bytes += range.length;
    for (const cmd::Fill::Range& range : fill.inline_ranges) {
      if (!range.cipher_head.empty() && range.cipher_head.size() != kCipherHeadBytes) return false;
      inline_bytes += range.length;
    }
    return HoldExactly(fill.segments, bytes) && fill.inline_data.size() == inline_bytes &&
           (fill.cluster == 0) == (fill.life == 0);
  }
  bool operator()(const cmd::Relocate& relocate) const {
    uint64_t bytes = 0;
    for (const cmd::Relocate::Moves& moves : relocate.moves) {
      for (const Piece& piece : moves.pieces) {
        if (piece.length == 0 || uint64_t{piece.start} + piece.length > kChunkBytes) return false;
        bytes += piece.length;
      }
    }
    return HoldExactly(relocate.segments, bytes);
  }
};

}  // namespace

std::string EncodeCommand(const Command& command) {
  return codec::Encode(codec::Fixed(kMountCommand), command);
}

std::optional<Command> DecodeCommand(std::string_view body) {
  Command command;
  if (!DecodeRecord(body, &command) || !std::visit(Soundness(), command)) return std::nullopt;
  return command;
}

}  // namespace cairn::mount
