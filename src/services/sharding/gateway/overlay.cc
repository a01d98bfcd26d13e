#include "src/services/sharding/gateway/overlay.h"

#include <algorithm>
#include <iterator>

namespace cairn::sharding {

Overlay::Stretches::iterator Overlay::SplitAt(const std::string& key) {
  const auto next = stretches_.upper_bound(key);
  return stretches_.try_emplace(next, key, std::prev(next)->second);
}

void Overlay::Change(const Bounds& keys, const mvcc::KeyValue* put) {
  if (!keys.Has(keys.begin)) return;
  const auto first = SplitAt(keys.begin);
  const auto end = keys.end.empty() ? stretches_.end() : SplitAt(keys.end);
  stretches_.erase(std::next(first), end);
  first->second = {true, put};
}

std::vector<Segment> Overlay::SegmentsOf(const Now& now, const Bounds& keys) const {
  std::vector<Segment> segments;
  auto next = stretches_.upper_bound(keys.begin);
  for (;; ++next) {
    const auto& [begin, stretch] = *std::prev(next);
    const bool last = next == stretches_.end() || !keys.Has(next->first);
    const Bounds own{std::max(begin, keys.begin), last ? keys.end : next->first};
    // A shard judges the caller of an empty range too.
    if (!stretch.changed || !keys.Has(keys.begin)) {
      const bool one_key = own.end == own.begin + '\0';
      AppendSegments(now, one_key ? mvcc::KeyRange{own.begin, {}} : own.range(), &segments);
    } else if (stretch.put != nullptr) {
      segments.push_back({.key = {}, .range_end = {}, .put = stretch.put});
    }
    if (last) return segments;
  }
}

}  // namespace cairn::sharding
