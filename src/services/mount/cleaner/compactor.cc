#include "src/services/mount/cleaner/compactor.h"

#include <algorithm>
#include <utility>

namespace cairn::mount {
namespace {

constexpr size_t kSurveyedAtOnce = 512;
constexpr env::Duration kBetweenSurveys = env::milliseconds(2);
constexpr size_t kMaxCandidates = 1 << 18;

}  // namespace

Compactor::Compactor(const CleanerParts& parts)
    : parts_(parts),
      urgent_(parts),
      slow_(parts),
      next_round_(parts.executor.Now() + parts.options.quiet),
      round_revision_(parts.store.revision()),
      survey_(parts.executor) {}

void Compactor::Tick() {
  if (parts_.executor.Now() >= next_round_) {
    next_round_ = parts_.executor.Now() + parts_.options.quiet;
    quiet_revision_ = std::exchange(round_revision_, parts_.store.revision());
    stashes_due_ = untidy_due_ = true;
  }
  if (!urgent_.busy()) BeginUrgent();
  if (!slow_.busy() && !candidates_) BeginSlow();
}

void Compactor::BeginUrgent() {
  const Counts& counts = parts_.machine.head().counts;
  const bool due = std::exchange(stashes_due_, false);
  if (counts.stashed_bytes >= (due ? 1 : parts_.options.drain_bytes)) {
    urgent_.Begin(
        {.table = Table::kStashes, .wanted = [](const Piece& piece) { return piece.stashed; }});
  } else if (counts.shredded > 0) {
    urgent_.Begin({.table = Table::kShredded});
  }
}

// Untidy chunks come first, because their rewrite also frees their dead bytes.
void Compactor::BeginSlow() {
  const Counts& counts = parts_.machine.head().counts;
  if (std::exchange(dead_due_, false) && counts.dead_bytes() >= parts_.options.least_dead_bytes &&
      counts.dead_bytes() >= counts.segment_bytes / 4) {
    candidates_.emplace();
    return Survey(KeyOf(Table::kSegments));
  }
  if (!std::exchange(untidy_due_, false)) return;
  dead_due_ = true;
  if (counts.untidy > 0) slow_.Begin({.table = Table::kUntidy, .unchanged_since = quiet_revision_});
}

// A segment that is nearly full costs much and frees little. If a quarter of all bytes are dead, the
// others still have more than half of those.
void Compactor::Survey(const std::string& from) {
  const auto rest = ReadPage(
      parts_.store, from, EndOf(Table::kSegments), kSurveyedAtOnce, [&](const mvcc::KeyValue& kv) {
        Segment segment;
        if (!DecodeRecord(kv.value, &segment) ||
            segment.live >= segment.slice.length - segment.slice.length / 8)
          return;
        candidates_->push_back({NumberIn(kv.key, 0), segment.live, segment.slice.length});
      });
  if (!rest.ok() || !*rest || candidates_->size() >= kMaxCandidates) return EmptyCandidates();
  survey_.After(kBetweenSurveys, [this, next = **rest] { Survey(next); });
}

// It takes the emptiest, until only an eighth of all bytes would be dead.
void Compactor::EmptyCandidates() {
  std::vector<Candidate> candidates = *std::exchange(candidates_, std::nullopt);
  std::ranges::stable_sort(candidates, [](const Candidate& a, const Candidate& b) {
    return uint64_t{a.live} * b.length < uint64_t{b.live} * a.length;
  });
  const Counts& counts = parts_.machine.head().counts;
  uint64_t dead = counts.dead_bytes();
  std::vector<uint64_t> victims;
  for (const Candidate& candidate : candidates) {
    if (dead <= counts.live_bytes / 7) break;
    dead -= std::min<uint64_t>(dead, candidate.length - candidate.live);
    victims.push_back(candidate.number);
  }
  if (victims.empty()) return;
  std::ranges::sort(victims);
  slow_.Begin({.wanted = [victims = std::move(victims)](const Piece& piece) {
    return !piece.stashed && std::ranges::binary_search(victims, piece.source);
  }});
}

}  // namespace cairn::mount
