#include "src/store/auth/intervals.h"

#include <algorithm>
#include <utility>

namespace cairn::auth {

Intervals::Intervals(std::vector<mvcc::KeyRange> ranges) {
  std::ranges::sort(ranges, {}, &mvcc::KeyRange::key);
  for (const mvcc::KeyRange& range : ranges) {
    Interval next{std::string(range.key), std::string(range.range_end)};
    if (range.range_end.empty()) {
      next.end = next.begin + '\0';  // the next key after it
    } else if (range.range_end == kOpenEnd) {
      next.end.clear();
    } else if (range.range_end <= range.key) {
      continue;
    }
    Interval* const last = intervals_.empty() ? nullptr : &intervals_.back();
    if (last == nullptr || (!last->end.empty() && last->end < next.begin)) {
      intervals_.push_back(std::move(next));
    } else if (!last->end.empty() && (next.end.empty() || next.end > last->end)) {
      last->end = std::move(next.end);
    }
  }
}

const Intervals::Interval* Intervals::Find(std::string_view key) const {
  const auto after = std::ranges::upper_bound(intervals_, key, {}, &Interval::begin);
  if (after == intervals_.begin()) return nullptr;
  const Interval& found = *std::prev(after);
  return found.end.empty() || key < found.end ? &found : nullptr;
}

bool Intervals::Contain(mvcc::KeyRange range) const {
  const Interval* const found = Find(range.key);
  if (found == nullptr) return false;
  if (found->end.empty() || range.range_end.empty()) return true;
  return range.range_end != kOpenEnd && range.range_end <= found->end;
}

bool Intervals::ContainAll(SortedKeys keys) const {
  std::string from;
  while (const std::optional<std::string> key = keys(from)) {
    const Interval* const found = Find(*key);
    if (found == nullptr) return false;
    if (found->end.empty()) return true;
    from = found->end;
  }
  return true;
}

}  // namespace cairn::auth
