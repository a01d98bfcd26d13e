// The revisions that a store has skipped because it went back to an older state
// (docs/internals/store.md#going-back). Clients may have seen them with writes that are lost now, so
// reads and watches there answer as compacted.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "src/base/fields.h"

namespace cairn::mvcc {

// A system record with a list of Skip, in rising order.
inline constexpr std::string_view kSkipsRecord = "skip/done";
// While this one exists, the store applies no command but the skip (src/cluster/apply/skip.h). It is
// empty, or has the revision from which to skip.
inline constexpr std::string_view kSkipDueRecord = "skip/due";

// The store had `from` when it skipped, and `to` afterwards. Both can be read.
struct Skip {
  int64_t from = 0, to = 0;
};
void Fields(auto& io, Is<Skip> auto& v) { io(v.from, v.to); }

inline std::vector<Skip> DecodeSkips(std::string_view record) {
  std::vector<Skip> skips;
  if (!codec::Decode(record, codec::Rest(skips))) skips.clear();
  return skips;
}

// Where the skip over `revision` ends. 0: it was not skipped.
inline int64_t EndOfSkip(const std::vector<Skip>& skips, int64_t revision) {
  for (const Skip& skip : skips) {
    if (skip.from < revision && revision < skip.to) return skip.to;
  }
  return 0;
}

// The same for a watch that begins at `start`. Its client has seen the revision before that. But one
// that was told the end of a skip may begin there, as at a compacted revision.
inline int64_t EndOfSkipForWatch(const std::vector<Skip>& skips, int64_t start) {
  const int64_t end = EndOfSkip(skips, start - 1);
  return end > start ? end : 0;
}

}  // namespace cairn::mvcc
