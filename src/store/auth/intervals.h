// Intervals: a set of keys as sorted intervals that neither overlap nor touch. So a range is in the
// set exactly if it is within one of them, and a question costs one binary search.
#pragma once

#include <absl/functional/function_ref.h>

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/store/mvcc/store.h"

namespace cairn::auth {

// How mvcc::KeyRange writes "every key from here on".
inline constexpr std::string_view kOpenEnd("\0", 1);

// A sorted set of keys, as a function: the first key that is not below `from`.
using SortedKeys = absl::FunctionRef<std::optional<std::string>(std::string_view from)>;

class Intervals {
 public:
  Intervals() = default;
  // The union of these ranges. Empty ranges add nothing.
  explicit Intervals(std::vector<mvcc::KeyRange> ranges);

  // Whether all keys of the range are in the set. A range that ends before it begins counts as its
  // first key.
  bool Contain(mvcc::KeyRange range) const;
  // Whether these keys are in the set. Asks for one key an interval, however many there are.
  bool ContainAll(SortedKeys keys) const;

 private:
  // [begin, end), or everything from `begin` on if `end` is empty.
  struct Interval {
    std::string begin;
    std::string end;
  };
  // The one that holds the key, or null.
  const Interval* Find(std::string_view key) const;

  std::vector<Interval> intervals_;
};

}  // namespace cairn::auth
