// Reclaimer: runs the merges of the files, and ensures that they drop what compactions hide. Merges
// do this anyway (SortedFiles::DropHiddenBelow), at almost no cost. But there may be no merge for a
// long time, for instance because nothing is written any more. So all versions are merged once most
// of them, or most of their bytes, are useless. At rest, the files hold little more than twice what
// is needed.
//
// On the owner's loop. Workers do one step at a time.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <memory>
#include <optional>

#include "src/base/status.h"
#include "src/env/env.h"
#include "src/env/timer.h"
#include "src/store/mvcc/files/sorted_files.h"

namespace cairn::mvcc {

class Reclaimer {
 public:
  // `observer` runs when removed_revision() has moved, or with the error when the files are
  // damaged.
  using Observer = absl::AnyInvocable<void(const Status&)>;
  Reclaimer(env::Executor& executor, SortedFiles& files, Observer observer);
  ~Reclaimer();

  // The files were opened, or have taken a batch.
  void OnFilesChanged();
  void OnScanEnded() {
    if (files_.ReadsWantMerge()) OnFilesChanged();
  }
  // The store's revision and its number of live keys.
  struct Extent {
    int64_t revision = 0;
    int64_t keys = 0;
  };
  // What a compaction at `bound` hides will never be read again, not even after a crash. So `bound`
  // is at or below the revision of every reader, and at or below the compacted revision of the
  // files' durable point.
  void DropHiddenBelow(int64_t bound, Extent extent);
  // Removes what a compaction at `revision` hides, as soon as the bound allows it.
  void Remove(int64_t revision);
  // The files hold nothing that a compaction at this revision hides. Only a merge of all versions
  // shows this.
  int64_t removed_revision() const { return removed_revision_; }

 private:
  // Looks whether all versions should be merged, and follows that merge.
  struct Job {
    int64_t bound = 0, revision = 0;  // at its start
    uint64_t most = 0;                // merge if there are more versions
    bool remove = false;              // merge in any case
    enum class State : uint8_t { kNew, kNeedless, kMerging, kMerged } state = State::kNew;
    bool in_vain = false;  // more than `most` are left after the merge
  };
  void Start();
  Status Work();  // on a worker
  Status Poll(Job* job);
  void OnDone();
  void OnFailed();
  void OnMerged(const Job& job);
  void AskForEstimate();
  void StartAfter(env::Timer& timer, env::Duration pause);

  env::Executor& executor_;
  SortedFiles& files_;
  Observer observer_;
  int64_t bound_ = 0;
  Extent extent_;
  int64_t wanted_revision_ = 0, removed_revision_ = 0;
  int64_t many_until_ = 0;  // below this bound, merges cannot get down to `most`
  bool running_ = false, job_due_ = false, step_due_ = false;
  std::optional<Job> job_;  // while a worker runs, only it uses these three
  SortedFiles::MergeStep step_;
  Status result_;
  env::Time quiet_until_;           // no further warning before this
  env::Timer rest_{executor_};      // no step starts before this
  env::Timer later_{executor_};     // a step starts then
  env::Time estimate_from_;         // no garbage estimate begins before this
  env::Timer estimate_{executor_};  // one is waiting for that
  // Destroyed first: their work uses the members above. The second one yields to the loop.
  const std::unique_ptr<env::Worker> urgent_worker_, worker_;
};

}  // namespace cairn::mvcc
