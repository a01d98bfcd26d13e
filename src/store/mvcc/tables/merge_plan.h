// Which runs of a family are merged next. These are pure functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "src/store/mvcc/tables/options.h"
#include "src/store/mvcc/tables/table.h"

namespace cairn::mvcc::tables {

struct MergePlan {
  // The more it rewrites, the more space comes back.
  enum class Rewrite : uint8_t {
    kOverlaps,    // tables that overlap others, or are small
    kTables,      // all tables
    kDeadValues,  // also every file with a dead value, and not only those with many
  };
  size_t begin = 0, end = 0;  // of the runs
  Rewrite rewrite = Rewrite::kOverlaps;
};

// The merges that are due, best first. There may be no room for the best one. Only the first `idle`
// runs may be taken. `bound`: see SortedFiles::DropHiddenBelow.
std::vector<MergePlan> PlanMerges(Family family, const Runs& runs, size_t idle, int64_t bound,
                                  const Options& options);

// At least a quarter is dead. So each byte that comes back costs at most three that are moved.
inline bool IsWorthCleaning(uint64_t dead, uint64_t all) { return dead > 0 && dead * 4 >= all; }
// The key of a chunk of `revisions` that nobody reads any more.
bool IsBelow(std::string_view chunk_key, int64_t bound);

}  // namespace cairn::mvcc::tables
