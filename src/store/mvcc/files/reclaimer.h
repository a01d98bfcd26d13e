// Reclaimer: ensures that the files drop what compactions hide. Merges do this anyway
// (SortedFiles::DropHiddenBelow), at almost no cost. But there may be no merge for a long time, for
// instance because nothing is written any more. So all versions are merged once most of them are
// useless. The files never hold much more than twice what is needed.
//
// On the owner's loop. A separate thread merges the files.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <memory>

#include "src/base/status.h"
#include "src/env/env.h"
#include "src/store/mvcc/files/sorted_files.h"

namespace cairn::mvcc {

class Reclaimer {
 public:
  // `observer` runs when removed_revision() has moved, or with the error when the files are
  // damaged.
  using Observer = absl::AnyInvocable<void(const Status&)>;
  Reclaimer(env::Executor& executor, SortedFiles& files, Observer observer);
  ~Reclaimer();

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
  struct Job {
    int64_t bound = 0, revision = 0;  // at its start
    uint64_t most = 0;                // merge if there are more versions
    bool remove = false;              // merge in any case
    bool merged = false;              // the merge is done
    bool in_vain = false;             // but more than `most` are left
  };
  void Start();
  Status Work(Job* job);  // on the worker
  void OnDone();

  env::Executor& executor_;
  SortedFiles& files_;
  Observer observer_;
  int64_t bound_ = 0;
  Extent extent_;
  int64_t wanted_revision_ = 0, removed_revision_ = 0;
  int64_t many_until_ = 0;  // below this bound, merges cannot get down to `most`
  bool running_ = false, again_ = false;
  Job job_;  // while it runs, only the worker uses these two
  Status result_;
  env::TimerId retry_;                         // no merge starts before this
  const std::unique_ptr<env::Worker> worker_;  // destroyed first: its work uses the members above
};

}  // namespace cairn::mvcc
