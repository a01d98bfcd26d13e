#include "src/services/jobs/core/merge.h"

#include <algorithm>
#include <span>
#include <utility>

namespace cairn::jobs {
namespace {

// A tree of losers: each node holds the run that lost the match there. A new record plays only the
// matches on its way to the root. Most are decided by the first 16 bytes, without a branch.
class LoserTree {
 public:
  LoserTree(TaskContext& context, std::span<const SortedRun> runs)
      : context_(context), records_(runs.size()), prefixes_(runs.size()), losers_(runs.size()) {
    readers_.reserve(runs.size());
    for (const SortedRun& run : runs) readers_.emplace_back(context, run);
  }

  void Merge(uint32_t partition, RecordSink& out) {
    const size_t runs = readers_.size();
    if (runs == 0) return;
    for (size_t run = 0; run < runs; ++run) {
      readers_[run].Seek(partition);
      Advance(run);
    }
    for (size_t winner = Play(1); records_[winner].count > 0 && context_.ok();) {
      out.Add(records_[winner]);
      Advance(winner);
      for (size_t node = (runs + winner) / 2; node > 0; node /= 2) {
        const size_t other = losers_[node];
        const size_t swap = (winner ^ other) & (0 - static_cast<size_t>(Before(other, winner)));
        losers_[node] = other ^ swap;
        winner ^= swap;
      }
    }
  }

 private:
  using Prefix = unsigned __int128;

  // A run that has ended has a record with the count 0.
  void Advance(size_t run) {
    if (readers_[run].Next(records_[run])) {
      const Head head = HeadOf(records_[run].key);
      prefixes_[run] = Prefix{__builtin_bswap64(head.first)} << 64 | __builtin_bswap64(head.second);
    } else {
      records_[run] = {{}, {}, 0};
      prefixes_[run] = ~Prefix{0};
    }
  }

  bool Before(size_t a, size_t b) const {
    if (prefixes_[a] != prefixes_[b]) [[likely]]
      return prefixes_[a] < prefixes_[b];
    if (records_[a].count == 0 || records_[b].count == 0) return records_[a].count > 0;
    const int order = records_[a].key.compare(records_[b].key);
    return order != 0 ? order < 0 : a < b;
  }

  // Plays all matches below `node`, and returns the winner. The leaves follow the inner nodes.
  size_t Play(size_t node) {
    if (node >= readers_.size()) return node - readers_.size();
    const size_t left = Play(2 * node), right = Play(2 * node + 1);
    const bool left_wins = Before(left, right);
    losers_[node] = left_wins ? right : left;
    return left_wins ? left : right;
  }

  TaskContext& context_;
  std::vector<MapFileReader> readers_;
  std::vector<SortRecord> records_;
  std::vector<Prefix> prefixes_;
  std::vector<size_t> losers_;
};

void MergeAtOnce(TaskContext& context, std::span<const SortedRun> runs, uint32_t partitions,
                 RecordSink& out) {
  {
    LoserTree tree(context, runs);
    for (uint32_t partition = 0; partition < partitions && context.ok(); ++partition) {
      tree.Merge(partition, out);
      out.EndPartition();
    }
  }
  for (const SortedRun& run : runs) {
    if (!run.input) context.Remove(run.path);
  }
}

// Merges neighbours, which keeps the order of equal keys, and no more of them than needed.
std::vector<SortedRun> MergePass(TaskContext& context, std::span<const SortedRun> runs,
                                 uint32_t partitions) {
  const size_t width = context.buffers().merge_width;
  std::vector<SortedRun> merged;
  while (runs.size() > 1 && merged.size() + runs.size() > width && context.ok()) {
    const size_t count = std::min({width, runs.size(), merged.size() + runs.size() - width + 1});
    MapFileWriter writer(context, context.NewScratchPath());
    MergeAtOnce(context, runs.first(count), partitions, writer);
    merged.push_back(writer.Finish());
    runs = runs.subspan(count);
  }
  merged.insert(merged.end(), runs.begin(), runs.end());
  return merged;
}

}  // namespace

void MergeRuns(TaskContext& context, std::vector<SortedRun> runs, uint32_t partitions,
               RecordSink& out) {
  const size_t width = context.buffers().merge_width;
  CHECK_GE(width, 2u);
  uint64_t bytes = 0;
  for (const SortedRun& run : runs) {
    for (const MapRange& range : run.ranges) bytes += range.bytes;
  }
  while (runs.size() > width && context.ok()) {
    context.BeginStage((2 * context.tools().progress.fraction() + 1) / 3, bytes);
    runs = MergePass(context, runs, partitions);
  }
  if (!context.ok()) return;
  context.BeginStage(1, bytes);
  MergeAtOnce(context, runs, partitions, out);
}

}  // namespace cairn::jobs
