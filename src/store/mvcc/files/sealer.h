// Sealer: ends the window that takes the changes and hands it to the flusher, with the durable
// point and the system records of that moment. This happens when the window is full, when a flush
// is requested, and some seconds after a compaction.
//
// A window is sealed only between two entries, so the files never hold a part of one.
//
// On the store's thread.
#pragma once

#include <cstddef>

#include "src/env/lane_tally.h"
#include "src/env/timer.h"
#include "src/store/mvcc/applied_point.h"
#include "src/store/mvcc/files/flusher.h"
#include "src/store/mvcc/memory/memory.h"
#include "src/store/mvcc/store.h"
#include "src/store/mvcc/system_records.h"

namespace cairn::mvcc {

class Sealer {
 public:
  // All but `options` outlive it.
  Sealer(env::Executor& executor, const StoreOptions& options, const AppliedPoint& applied,
         Memory& memory, SystemRecords& system, ChangeMarks& marks, Flusher& flusher);

  // Called once, when the store has the state of the files.
  void Start();

  // An entry has been committed.
  void OnCommit() {
    if (wanted_ || memory_.window_bytes() >= limit_) return SealNow();
    open_bytes_.Set(memory_.window_bytes());
    memory_.budget().OnGrown(memory_.window_bytes());
  }
  // What Seal would take out of the open window now.
  size_t sealable_bytes() const { return applied_.within_entry() ? 0 : open_bytes_.own(); }
  // Seals the window now, or at the end of the entry that is being applied.
  void Seal();
  // Does the same, but only if something has been applied or marked since the last seal.
  void Flush();

  // The files can drop what a compaction hides only when their durable point has its revision. So a
  // flush follows even if nothing more is written, either soon or immediately.
  void FlushCompactionSoon();
  void FlushCompaction();

  // A sealed window was flushed, but its memory still counts.
  void OnFlushed();
  // How long the last flush may have kept the loop or clients' writes waiting. Flushes run in the
  // background, so this is next to nothing unless the store was overloaded.
  env::Duration last_wait() const { return last_wait_; }

  // See Store.
  bool overloaded() const;
  bool nearly_overloaded() const;

 private:
  void SealNow();
  void DrawLimit();
  bool WaitsForBudget() const;
  // True if the windows and `more` bytes would use up all the memory for windows.
  bool MemoryIsFull(size_t more) const;

  env::Executor& executor_;
  const size_t window_bytes_, max_sealed_windows_;  // of the options
  const AppliedPoint& applied_;
  Memory& memory_;
  SystemRecords& system_;
  ChangeMarks& marks_;
  Flusher& flusher_;
  env::LaneTally open_bytes_, sealed_bytes_;  // as the budget knows them
  size_t limit_ = 0;                          // the window is full at this size
  bool wanted_ = false;                       // at the next commit
  DurablePoint sealed_;                       // as of the last seal
  env::Timer compaction_timer_{executor_};
  env::Duration sealing_{0};  // the loop's time for seals since the last flush
  env::Time counted_to_;      // an overload may have begun after this
  env::Duration last_wait_{0};
};

}  // namespace cairn::mvcc
