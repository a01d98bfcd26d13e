// Merges: all merges of one set that are under way. Each step goes to the one with the least work
// left, so a large merge never holds up those of new runs.
//
// Any thread may call it. Steps run one at a time.
#pragma once

#include <array>
#include <atomic>
#include <list>
#include <memory>
#include <mutex>
#include <optional>

#include "src/store/mvcc/tables/garbage_estimate.h"
#include "src/store/mvcc/tables/merge.h"

namespace cairn::mvcc::tables {

class Merges {
 public:
  explicit Merges(Folder& folder) : folder_(folder) {}
  ~Merges();

  // See SortedFiles.
  void DropHiddenBelow(int64_t bound) { bound_ = bound; }
  Status RemoveHidden(bool thorough);
  Result<SortedFiles::MergeStep> MergeSome() { return Step(UINT64_MAX); }
  void Stop() { stopped_ = true; }
  bool BeginGarbageEstimate();
  bool ReadsWantMerge() const;

  int64_t bound() const { return bound_; }
  // A cursor has passed `keys` deleted keys that a merge of the whole family would drop.
  void OnSkipped(Family family, uint64_t keys) { skipped_[static_cast<size_t>(family)] += keys; }

  // For a batch: does small merges while a family has too many runs. An error is left to the next
  // MergeSome.
  void CatchUp();

 private:
  // Only a removal for RemoveHidden is awaited. The others give up if they have no room.
  enum class Cause : uint8_t { kRemoveHidden, kEstimate, kReads };
  // A merge of a whole family.
  struct Removal {
    Cause cause = Cause::kRemoveHidden;
    MergePlan::Rewrite rewrite = MergePlan::Rewrite::kTables;
    bool thorough = false;
    int64_t bound = 0;
    const MergeWork* merge = nullptr;  // once it is under way
    bool lacks_room = false;           // it waits for the other merges, which may make some
  };

  // Only takes a merge with at most this much left.
  Result<SortedFiles::MergeStep> Step(uint64_t most_bytes);
  size_t MostRuns() const;
  bool BeginRemoval(Family family, const Runs& runs, Removal& removal);
  Status Plan(Family family, const Runs& runs);
  Status PlanAll();
  void OnEnded(const MergeWork& merge);
  void RetryRemovals();
  bool ReadsWantMerge(size_t family) const;
  void WantRemoval(Family family, Cause cause);
  Result<uint64_t> StepEstimate();

  Folder& folder_;
  std::atomic<int64_t> bound_ = 0;
  std::atomic<bool> stopped_ = false, estimate_due_ = false;
  // For each family: the keys that cursors have skipped, and how many more than the least number
  // are worth a merge.
  std::array<std::atomic<uint64_t>, kFamilies> skipped_{}, tolerated_{};
  std::mutex mutex_;  // guards the rest
  std::list<std::unique_ptr<MergeWork>> merges_;
  std::array<std::optional<Removal>, kFamilies> removals_;
  std::optional<GarbageEstimate> estimate_;
};

}  // namespace cairn::mvcc::tables
