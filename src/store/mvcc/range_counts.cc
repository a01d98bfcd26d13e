#include "src/store/mvcc/range_counts.h"

#include <algorithm>

#include "src/store/mvcc/key_walk.h"

namespace cairn::mvcc {
namespace {

// The pause between two pieces of a range that is counted.
constexpr env::Duration kPause = env::milliseconds(1);

}  // namespace

KnownCounts RangeCounts::KnownFor(const RangeSpec& spec, int64_t revision) const {
  KnownCounts known{.on_long_count = &on_long_count_, .long_count = 4 * counts_.piece_keys()};
  const std::string_view end = spec.keys.range_end;
  const std::string_view to = end == std::string_view("\0", 1) ? "" : end;
  if (revision == applied_.revision()) {
    if (view_.latest_is_right()) known.total = applied_.keys();
    if (!applied_.open() && !end.empty()) known.part = counts_.Find(spec.keys.key, to);
  }
  if (spec.limit > 0 && !end.empty() && !applied_.open()) {
    if (const auto keys = pages_.Find(revision, spec.keys.key, to)) {
      known.part = {std::string(spec.keys.key), std::string(to), *keys};
    }
    known.on_page = &on_page_;
  }
  return known;
}

void RangeCounts::Learn(std::string_view from, std::string_view to) {
  urgent_ = learning_.has_value();
  if (urgent_) return;  // the next scan that counts there asks again
  learning_ = {std::string(from), std::string(to),
               std::make_unique<ScanAhead>(workers_, view_, /*revision=*/INT64_MAX)};
  LearnSoon();
}

void RangeCounts::LearnSoon() {
  const env::Duration pause = urgent_ && !applied_.open() ? env::microseconds(1) : kPause;
  timer_.After(pause, [this] { LearnPiece(); });
}

// A piece is counted in one task of the loop, so its count is that of the newest revision.
void RangeCounts::LearnPiece() {
  const int64_t revision = applied_.revision();
  const size_t most = std::max(counts_.piece_keys(), Moves::kLeast);
  if (applied_.open() || !OrderSome(view_, revision, most)) return LearnSoon();
  const auto from = counts_.NextToLearn(learning_->from, learning_->to, applied_.keys());
  if (!from.has_value()) return learning_.reset();
  ScanAhead& ahead = *learning_->ahead;
  KeyWalk walk(view_, WalkOver::kLatest, revision, *from, learning_->to, most, ahead.Take(*from),
               Wait::kNo);
  int64_t keys = 0;
  for (; walk.Valid() && keys < static_cast<int64_t>(counts_.piece_keys()); walk.Next()) ++keys;
  if (walk.status().code() == StatusCode::kUnavailable && ahead.status().ok()) {
    ahead.Read({.keys = {}, .count_only = true}, WalkOver::kLatest, *from, learning_->to);
    return ahead.Await([this] { LearnSoon(); });
  }
  if (!walk.status().ok()) return learning_.reset();  // a read of these keys reports the damage
  const bool more = walk.Valid() || walk.paused();
  const std::string to(walk.Valid()    ? walk.key()
                       : walk.paused() ? walk.resume_key()
                                       : std::string_view(learning_->to));
  counts_.Learn(*from, to, keys);
  if (!more) return learning_.reset();
  learning_->from = to;
  LearnSoon();
}

}  // namespace cairn::mvcc
