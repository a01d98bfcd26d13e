// Merges: all merges of one set that are under way. Each step goes to the one with the least work
// left, so a large merge never holds up those of new runs.
//
// Any thread may call it. Steps run one at a time.
#pragma once

#include <array>
#include <atomic>
#include <list>
#include <mutex>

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

  // For a batch: does small merges while a family has too many runs. An error is left to the next
  // MergeSome.
  void CatchUp();

 private:
  // A merge of a whole family that RemoveHidden has asked for.
  struct Removal {
    MergePlan::Rewrite rewrite = MergePlan::Rewrite::kTables;
    bool thorough = false;
    int64_t bound = 0;
    const Merge* merge = nullptr;  // once it is under way
  };

  // Only takes a merge with at most this much left.
  Result<SortedFiles::MergeStep> Step(uint64_t most_bytes);
  size_t MostRuns() const;
  Status CheckRoom(uint64_t bytes) const;
  Status Plan(Family family, const Runs& runs);
  Status PlanAll();
  void OnEnded(const Merge& merge);

  Folder& folder_;
  std::atomic<int64_t> bound_ = 0;
  std::atomic<bool> stopped_ = false;
  std::mutex mutex_;  // guards the rest
  std::list<Merge> merges_;
  std::array<std::optional<Removal>, kFamilies> removals_;
};

}  // namespace cairn::mvcc::tables
