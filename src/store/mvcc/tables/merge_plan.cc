#include "src/store/mvcc/tables/merge_plan.h"

#include <algorithm>
#include <optional>

#include "src/store/mvcc/codec.h"

namespace cairn::mvcc::tables {
namespace {

// A deletion stays until it reaches the oldest run, and scans must step over it.
bool HasManyDeletions(const Runs& runs) {
  uint64_t entries = 0, deletions = 0;
  for (const auto& run : runs) {
    for (const auto& table : run->tables) {
      entries += table->facts().entries;
      deletions += table->facts().deletions;
    }
  }
  return IsWorthCleaning(deletions, entries);
}

// Every batch covers the whole range of keys. Merging neighbours of similar size moves each entry
// once for each power of the width. Large values stay where they are, so they do not count.
std::optional<MergePlan> PlanTier(const Runs& runs, size_t idle, size_t width, uint64_t tiny) {
  for (size_t begin = 0, end = 0; begin < idle; begin = end) {
    uint64_t largest = std::max(tiny, runs[begin]->TableBytes());
    for (; end < idle && runs[end]->TableBytes() <= 2 * largest; ++end) {
      largest = std::max(largest, runs[end]->TableBytes());
    }
    if (end - begin >= width) return MergePlan{begin, end};
  }
  return std::nullopt;
}

}  // namespace

bool IsBelow(std::string_view chunk_key, int64_t bound) {
  const std::optional<Revision> last = DecodeRevision(chunk_key);
  return last && last->main < bound;
}

std::vector<MergePlan> PlanMerges(Family family, const Runs& runs, size_t idle, int64_t bound,
                                  const Options& options) {
  std::vector<MergePlan> plans;
  if (idle == runs.size() && HasManyDeletions(runs)) {
    plans.push_back({0, idle, MergePlan::Rewrite::kTables});
  }
  const size_t width = options.merge_width * (family == Family::kVersions ? 2 : 1);
  if (const auto tier = PlanTier(runs, idle, width, options.file_bytes / 128))
    plans.push_back(*tier);
  for (size_t i = 0; i < idle; ++i) {
    const Run& run = *runs[i];
    const uint64_t dead = run.DeadValueBytes();
    if (IsWorthCleaning(dead, run.TableBytes() + run.LiveValueBytes() + dead) ||
        (family == Family::kRevisions && IsBelow(run.tables.front()->facts().last, bound))) {
      plans.push_back({i, i + 1});
    }
  }
  return plans;
}

}  // namespace cairn::mvcc::tables
