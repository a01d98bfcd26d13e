#include "src/operations/past/revision_times.h"

#include <algorithm>

#include "src/base/checksum.h"

namespace cairn::past {
namespace {

// After a longer silence the copy may lag, so an equal revision proves nothing about that time.
constexpr int64_t kLongestSilenceMs = 10'000;
constexpr size_t kSpansBetweenThinnings = 64;

void Thin(std::vector<RevisionSpan>* spans) {
  const std::vector<RevisionSpan> all = std::exchange(*spans, {});
  const int64_t now_ms = all.back().until_ms;
  for (size_t i = 0; i < all.size(); ++i) {
    const bool needless = i > 0 && i + 1 < all.size() &&
                          all[i + 1].from_ms - spans->back().until_ms <=
                              (now_ms - all[i + 1].from_ms) / RevisionTimes::kAgePerGap;
    if (!needless) spans->push_back(all[i]);
  }
}

}  // namespace

RevisionTimes::RevisionTimes(std::string_view saved) {
  uint64_t checksum = 0;
  std::string_view rest;
  if (!codec::Decode(saved, codec::Fixed(checksum), codec::Rest(rest)) ||
      checksum != Checksum(rest) || !codec::Decode(rest, lines_))
    lines_.clear();
}

std::string RevisionTimes::Encode() const {
  const std::string rest = codec::Encode(lines_);
  const uint64_t checksum = Checksum(rest);
  return codec::Encode(codec::Fixed(checksum), codec::Rest(rest));
}

void RevisionTimes::Note(const RevisionSample& sample) {
  RevisionLine& line = lines_[sample.group];
  std::vector<RevisionSpan>& spans = line.spans;
  if (std::exchange(line.cluster, sample.cluster) != sample.cluster) spans.clear();
  // The copy replays its log.
  if (!spans.empty() && sample.revision < spans.back().revision) return;
  // The clock may have been set back.
  while (!spans.empty() && spans.back().from_ms > sample.time_ms) spans.pop_back();
  const bool is_same = !spans.empty() && spans.back().revision == sample.revision;
  if (is_same && sample.time_ms - spans.back().until_ms <= kLongestSilenceMs) {
    spans.back().until_ms = sample.time_ms;
  } else {
    if (!spans.empty()) spans.back().until_ms = std::min(spans.back().until_ms, sample.time_ms);
    changed_ = changed_ || !is_same;
    spans.push_back({sample.revision, sample.time_ms, sample.time_ms});
    if (++line.added % kSpansBetweenThinnings == 0) Thin(&spans);
  }
  spans.erase(spans.begin(),
              std::ranges::lower_bound(spans, sample.compacted, {}, &RevisionSpan::revision));
}

void RevisionTimes::Forget(const std::function<bool(uint64_t group)>& is_gone) {
  std::erase_if(lines_, [&](const auto& each) { return is_gone(each.first); });
}

std::vector<Origin> RevisionTimes::Moments(uint64_t group, int64_t at_ms) const {
  std::vector<Origin> moments;
  const auto line = lines_.find(group);
  if (line == lines_.end()) return moments;
  for (const RevisionSpan& span : line->second.spans) {
    const int64_t time_ms = std::max(span.from_ms, std::min(at_ms, span.until_ms));
    moments.push_back({Origin::Kind::kHistory, time_ms, span.revision});
  }
  return moments;
}

}  // namespace cairn::past
