// Flusher: writes sealed windows to the files, oldest first. Between two windows it runs work that
// must not overlap with a batch, such as checkpoints and jobs on the files (latest_family.h).
//
// Used on the owner's loop. Workers write the files, one piece of work at a time. After the first
// error nothing more is written. Only a flush that lacks room is repeated, while the owner can wait.
#pragma once

#include <deque>
#include <memory>
#include <string>

#include "src/env/env.h"
#include "src/env/timer.h"
#include "src/store/mvcc/files/flush.h"
#include "src/store/mvcc/files/sorted_files.h"
#include "src/store/mvcc/store.h"

namespace cairn::mvcc {

class Flusher {
 public:
  class Owner {
   public:
    // The window is being written from now on. The files may show its versions before OnFlushed
    // runs. Returns the bound for hidden versions: those that a compaction at it hides are left
    // out.
    virtual int64_t OnFlushBegins(SealedWindow& sealed) = 0;
    // The window is in the files. It leaves sealed() when this returns, so the owner may take it.
    virtual void OnFlushed(SealedWindow& sealed) = 0;
    // Runs after OnFlushed, when the next piece of work has begun. Also runs once with the error
    // that stopped the flusher.
    virtual void OnProgress(const Status& status) = 0;
    // It has memory for more entries, and can do without this flush for any length of time.
    virtual bool CanWaitForRoom() const = 0;

   protected:
    ~Owner() = default;
  };

  // All of them outlive the flusher. Its destructor waits for work in progress.
  Flusher(env::Executor& executor, SortedFiles& files, Owner& owner);

  // The last entry in the files, before the first window is added.
  void StartAt(raft::EntryId durable) { durable_ = durable; }
  raft::EntryId durable() const { return durable_; }

  void Add(SealedWindow sealed);
  const std::deque<SealedWindow>& sealed() const { return sealed_; }
  bool waits_for_room() const { return retry_.waiting(); }
  // A client waits until `entry` is durable. Flushes that begin before that have the normal priority.
  void Prioritize(LogIndex entry) { awaited_ = entry; }
  // Makes the checkpoint once the entry `least` is durable. See Store::Checkpoint.
  void Checkpoint(std::string folder, std::string system_key, LogIndex least,
                  Store::CheckpointDone done);
  // Runs `run` on the worker, then `done` on the loop. `done` must not end this object. These jobs
  // take turns with the windows. Neither function runs after an error.
  void BetweenFlushes(env::Task run, env::Task done);
  // Stops all work because of an error that was found elsewhere.
  void Stop(const Status& error);

  uint64_t flushes() const { return flushes_; }
  env::Duration last_flush() const { return last_flush_; }

 private:
  struct CheckpointJob {
    std::string folder, system_key;
    LogIndex least;
    Store::CheckpointDone done;
  };
  struct Job {
    env::Task run, done;
  };
  // Starts the next piece of work, if there is any.
  void Start();
  void StartFlush();
  void StartCheckpoint();
  void FailCheckpoints(const Status& why);
  void StartJob();
  void OnFlushDone(const Status& result);
  void WaitForRoom(const Status& why);

  env::Executor& executor_;
  SortedFiles& files_;
  Owner& owner_;
  raft::EntryId durable_;
  LogIndex awaited_;
  env::Time busy_until_;
  std::deque<SealedWindow> sealed_;  // a worker may use the first of each
  std::deque<CheckpointJob> checkpoints_;
  std::deque<Job> jobs_;
  bool flushed_last_ = false;
  bool working_ = false;     // one of the workers is busy, or a flush waits for room
  bool lacks_room_ = false;  // since the last flush that succeeded
  env::Timer retry_{executor_};
  Status error_;  // the first error
  env::Time began_;
  uint64_t flushes_ = 0;
  env::Duration last_flush_{0};
  // Has a higher priority than `worker_`. It makes checkpoints, and writes the windows that a
  // client or the next window waits for.
  const std::unique_ptr<env::Worker> urgent_worker_;
  const std::unique_ptr<env::Worker> worker_;  // destroyed first: they use the members above
};

}  // namespace cairn::mvcc
