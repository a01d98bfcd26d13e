#include "src/services/mount/cleaner/compactor.h"

#include <algorithm>
#include <functional>
#include <utility>
#include <vector>

#include "src/services/mount/cleaner/mover.h"

namespace cairn::mount {
namespace {

constexpr size_t kSurveyedAtOnce = 512;
constexpr size_t kMaxCandidates = 1 << 18;

// Only a gateway can copy. If the leader has none, the others take turns by the clock.
bool IsCopier(const CleanerParts& parts) {
  const NodeId leader = parts.replica.leader();
  if (!parts.copy || leader == kNobody) return false;
  std::vector<NodeId> gateways;
  for (const auto& [member, urls] : parts.machine.gateways()) {
    if (!urls.empty()) gateways.emplace_back(member);
  }
  if (leader == parts.self || gateways.empty() || std::ranges::count(gateways, leader) > 0) {
    return leader == parts.self;
  }
  const int64_t turn = parts.executor.UnixNanos() / parts.options.quiet.count();
  return gateways[static_cast<uint64_t>(turn) % gateways.size()] == parts.self;
}

// A held segment stays beside its copy until its snapshots go. But without a copy, each new version of
// a busy chunk would hold it again.
bool IsWorthCopying(const Segment& segment) {
  const uint32_t length = segment.slice.length;
  return segment.live > 0 && segment.live < (segment.holds > 0 ? length / 4 : length - length / 8);
}

// The emptiest segments, until only an eighth of all bytes would be dead. One that is nearly full
// costs much and frees little. If a quarter of all bytes are dead, the others still have more than
// half of those.
env::Routine<std::vector<uint64_t>> ChooseVictims(const CleanerParts& parts, background::Job& job) {
  struct Candidate {
    uint64_t number = 0;
    uint32_t live = 0, length = 0;
  };
  std::vector<Candidate> candidates;
  background::Pages segments = parts.Read(Table::kSegments, kSurveyedAtOnce, /*values=*/true);
  do {
    co_await segments.Next();
    for (const auto& record : segments) {
      Segment segment;
      if (DecodeRecord(record.value, &segment) && IsWorthCopying(segment))
        candidates.push_back({NumberIn(record.key, 0), segment.live, segment.slice.length});
    }
  } while (!segments.empty() && candidates.size() < kMaxCandidates);
  job.Note(segments.status());

  std::ranges::stable_sort(candidates, [](const Candidate& a, const Candidate& b) {
    return uint64_t{a.live} * b.length < uint64_t{b.live} * a.length;
  });
  const Counts& counts = parts.machine.head().counts;
  uint64_t dead = counts.dead_bytes() + counts.held_bytes;
  std::vector<uint64_t> victims;
  for (const Candidate& candidate : candidates) {
    if (dead <= counts.live_bytes / 7) break;
    dead -= std::min<uint64_t>(dead, candidate.length - candidate.live);
    victims.push_back(candidate.number);
  }
  std::ranges::sort(victims);
  co_return victims;
}

}  // namespace

Compactor::Compactor(const CleanerParts& parts, background::Runner& runner)
    : parts_(parts),
      next_round_(parts.executor.Now() + parts.options.quiet),
      round_revision_(parts.store.revision()),
      urgent_(runner, "move small writes", "bytes", std::bind_front(&Compactor::MoveUrgent, this),
              [this] { return parts_.own.serves(); }),
      compact_(runner, "compact segments", "bytes", std::bind_front(&Compactor::Compact, this),
               [this] { return parts_.own.serves(); }) {}

// A pass goes on after the turn, or a long one would never end.
bool Compactor::TakesTurn() {
  if (!parts_.IsOpen() || !IsCopier(parts_)) return false;
  if (parts_.executor.Now() >= next_round_) {
    next_round_ = parts_.executor.Now() + parts_.options.quiet;
    quiet_revision_ = std::exchange(round_revision_, parts_.store.revision());
    inline_due_ = compaction_due_ = true;
  }
  return true;
}

env::Routine<Status> Compactor::MoveUrgent(background::Job& job) {
  if (!TakesTurn()) co_return OkStatus();
  const Counts& counts = parts_.machine.head().counts;
  PiecesToMove pieces{.table = Table::kBadlyFragmented};
  if (counts.inline_bytes >= (std::exchange(inline_due_, false) ? 1 : parts_.options.drain_bytes)) {
    pieces.table = Table::kInlineData;
    pieces.wanted = [](const Piece& piece) { return piece.inlined; };
  } else if (counts.badly_fragmented == 0) {
    co_return OkStatus();
  }
  co_return co_await MovePieces(parts_, pieces, job);
}

// Fragmented chunks come first, because their rewrite also frees their dead bytes.
env::Routine<Status> Compactor::Compact(background::Job& job) {
  if (!TakesTurn() || !std::exchange(compaction_due_, false)) co_return OkStatus();
  if (parts_.machine.head().counts.fragmented > 0) {
    const PiecesToMove fragmented{.table = Table::kFragmented, .unchanged_since = quiet_revision_};
    const Status rewritten = co_await MovePieces(parts_, fragmented, job);
    job.Note(rewritten);
  }
  const Counts& counts = parts_.machine.head().counts;
  if (counts.dead_bytes() + counts.held_bytes <
      std::max(parts_.options.least_dead_bytes, counts.segment_bytes / 4))
    co_return OkStatus();
  const std::vector<uint64_t> victims = co_await ChooseVictims(parts_, job);
  if (victims.empty()) co_return OkStatus();
  const PiecesToMove live{.wanted = [&victims](const Piece& piece) {
    return !piece.inlined && std::ranges::binary_search(victims, piece.source);
  }};
  co_return co_await MovePieces(parts_, live, job);
}

}  // namespace cairn::mount
