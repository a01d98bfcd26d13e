// How groups come and go in a WalImpl, and how a quiet one lets go of old segments.
#include <algorithm>
#include <utility>

#include "src/replication/wal/format.h"
#include "src/replication/wal/wal_impl.h"

namespace cairn::wal {
namespace {

// A group's entries are carried to the log's end when the oldest is this many segments behind it.
constexpr uint64_t kCarryAfterSegments = 2;
// All carried entries together take at most one part in this many of the log.
constexpr uint64_t kCarriedPart = 8;
// Carrying reads on the loop. So it reads about this many writes after each record, and leaves
// groups with more to their replicas, which flush and cut.
constexpr size_t kMostCarriedWrites = 256;

}  // namespace

// The first record of a segment may hold the largest entry, and a state and a cut for each group.
size_t WalImpl::max_groups() const {
  constexpr uint64_t kHeadsAndPadding = 6 * kSectorBytes;
  const uint64_t room =
      options_.segment_bytes - kFirstRecord - max_entry_bytes() - kHeadsAndPadding;
  return room / (2 * (kStateSectionBytes + kCutSectionBytes));
}

GroupState WalImpl::Recovered(GroupId group) const {
  const GroupLog* log = groups_.Find(group);
  return log == nullptr ? GroupState{} : GroupState{log->hard_state(), log->shape()};
}

std::vector<LogIndex> WalImpl::ConfIndexes(GroupId group) const {
  const GroupLog* log = groups_.Find(group);
  if (log == nullptr) return {};
  return {log->confs().begin(), log->confs().end()};
}

void WalImpl::Close(GroupId group, Done done) {
  CloseFor(WriteQueue::Purpose::kClose, group, std::move(done));
}

void WalImpl::End(GroupId group, Done done) {
  if (groups_.Find(group) == nullptr) return Close(group, std::move(done));
  groups_.End(group);
  CloseFor(WriteQueue::Purpose::kEnd, group, std::move(done));
}

void WalImpl::CloseFor(WriteQueue::Purpose purpose, GroupId group, Done done) {
  mending_.erase(group);
  queue_.Close(group, purpose, std::move(done));
  turn_end_.Request();
}

Reach WalImpl::ReachOf(GroupId group) const {
  const GroupLog* log = groups_.Find(group);
  const std::optional<uint32_t> lowest = log == nullptr ? std::nullopt : log->LowestSegment();
  if (!lowest) return {};
  const uint64_t full = segments_.active().number - *lowest;
  // Without room for a new segment the log must use an old one again, so each is too far back.
  if (lacks_room_ && full > 0) {
    return {.bytes = UINT64_MAX, .oldest_until = log->LastUpToSegment(*lowest)};
  }
  Reach reach{.bytes = segments_.BytesFrom(*lowest) + end_.offset()};
  if (full > 0 && groups_.size() > 1) reach.oldest_until = log->LastUpToSegment(*lowest);
  return reach;
}

// This needs no replica. So it also works for a group that is closed, or has no majority.
void WalImpl::CarryOn() {
  if (lacks_room_) return;
  for (size_t read = 0; read < kMostCarriedWrites && !to_carry_.empty(); to_carry_.pop_back()) {
    const GroupId group = to_carry_.back();
    if (ReachOf(group).bytes <= kCarryAfterSegments * options_.segment_bytes) continue;
    const GroupLog& log = *groups_.Find(group);
    if (log.writes() > kMostCarriedWrites || !log.lost().empty()) continue;
    read += log.writes();
    Carry(group, log);
  }
}

// Writes the entries again. A write removes all entries from its first one on. So it must hold them
// all and must not be split, or a crash would lose the rest.
void WalImpl::Carry(GroupId group, const GroupLog& log) {
  const uint64_t most =
      std::min(queue_.MaxBatchBytes(), ReachOf(group).bytes / kCarriedPart / groups_.size());
  const uint64_t count = log.last() - log.base().index;
  if (count == 0 || count * WriteQueue::BytesOf({}) > most) return;
  auto entries = Read(group, log.base().index.Next(), log.last(), most);
  if (!entries.ok() || entries->size() != count) return;
  uint64_t bytes = 0;
  for (const raft::Entry& entry : *entries) bytes += WriteQueue::BytesOf(entry);
  if (bytes <= most) Append({group, std::nullopt, *std::move(entries), /*sync=*/false}, nullptr);
}

}  // namespace cairn::wal
