#include "src/store/mvcc/files/flusher.h"

#include <string>
#include <utility>

#include "src/base/log.h"
#include "src/env/worker.h"
#include "src/store/mvcc/codec.h"
#include "src/store/mvcc/files/sorted_files.h"
#include "src/store/mvcc/store.h"

namespace cairn::mvcc {
namespace {

// Makes the second set of files for Store::Checkpoint, and reads what it contains.
// Runs on the thread that writes batches. Errors are those of the files.
Result<Store::CheckpointInfo> MakeCheckpoint(SortedFiles& files, const std::string& folder,
                                             const std::string& system_key) {
  if (Status s = files.Checkpoint(folder); !s.ok()) return s;
  const auto point = ReadDurablePoint(files);
  if (!point.ok()) return point.status();
  Store::CheckpointInfo info;
  if (*point) info.applied = (*point)->applied;
  std::string encoded;
  const Result<bool> found = files.Get(Family::kSystem, kSystemRecordPrefix + system_key, &encoded);
  if (!found.ok()) return found.status();
  if (*found) info.system = std::move(encoded);
  return info;
}

// A flush that has begun keeps its priority. So after one has held up the next window, the machine
// counts as busy for this long, and no flush yields.
constexpr env::Duration kBusyMachineFor = env::seconds(60);
constexpr env::Duration kFlushAgainAfter = env::seconds(1);

}  // namespace

Flusher::Flusher(env::Executor& executor, SortedFiles& files, Owner& owner)
    : executor_(executor),
      files_(files),
      owner_(owner),
      urgent_worker_(executor.NewWorker("flush-hurried", env::Priority::kOrdinary)),
      worker_(executor.NewWorker("flush", env::Priority::kBackground)) {}

void Flusher::Add(SealedWindow sealed) {
  sealed_.push_back(std::move(sealed));
  Start();
}

void Flusher::Checkpoint(std::string folder, std::string system_key, LogIndex least,
                         Store::CheckpointDone done) {
  checkpoints_.push_back({std::move(folder), std::move(system_key), least, std::move(done)});
  Start();
}

void Flusher::BetweenFlushes(env::Task run, env::Task done) {
  jobs_.push_back({std::move(run), std::move(done)});
  Start();
}

void Flusher::Stop(const Status& error) {
  const bool first = error_.ok();
  if (first) error_ = error;
  Start();
  if (first) owner_.OnProgress(error);
}

void Flusher::Start() {
  if (working_) return;
  if (!error_.ok()) return FailCheckpoints(error_);
  if (!checkpoints_.empty() && durable_.index >= checkpoints_.front().least) {
    return StartCheckpoint();
  }
  if (!jobs_.empty() && (sealed_.empty() || flushed_last_)) return StartJob();
  if (!sealed_.empty()) StartFlush();
}

void Flusher::FailCheckpoints(const Status& why) {
  for (CheckpointJob& job : std::exchange(checkpoints_, {})) {
    executor_.Post([done = std::move(job.done), why]() mutable { done(why); });
  }
}

void Flusher::StartFlush() {
  working_ = flushed_last_ = true;
  began_ = executor_.NowExact();
  SealedWindow& sealed = sealed_.front();
  const int64_t bound = owner_.OnFlushBegins(sealed);
  const bool awaited = sealed_.size() > 1 || durable_.index < awaited_ || began_ < busy_until_;
  env::Worker& worker = awaited ? *urgent_worker_ : *worker_;
  env::OnWorker(
      worker, [this, &sealed, bound] { return WriteSealed(sealed, bound, files_); },
      [this](const Status& result) { OnFlushDone(result); });
}

// The window stays in memory, so reads go on. So do merges, which may make the room.
void Flusher::WaitForRoom(const Status& why) {
  if (!std::exchange(lacks_room_, true)) {
    log::Warn("the store cannot write its files; it goes on in memory, and tries again",
              {{"error", why}});
  }
  FailCheckpoints(why);  // a backup or a snapshot must not wait without end
  retry_.After(kFlushAgainAfter, [this] {
    working_ = false;
    Start();
  });
}

void Flusher::OnFlushDone(const Status& result) {
  if (result.code() == StatusCode::kResourceExhausted && files_.SurvivesLackOfRoom() &&
      owner_.CanWaitForRoom()) {
    return WaitForRoom(result);
  }
  working_ = false;
  if (!result.ok()) return Stop(result);
  if (std::exchange(lacks_room_, false)) log::Info("the store writes its files again");
  durable_ = sealed_.front().point.applied;
  owner_.OnFlushed(sealed_.front());
  sealed_.pop_front();
  if (!sealed_.empty()) busy_until_ = executor_.Now() + kBusyMachineFor;
  ++flushes_;
  last_flush_ = executor_.NowExact() - began_;
  Start();
  owner_.OnProgress(OkStatus());
}

void Flusher::StartCheckpoint() {
  working_ = true;
  env::OnWorker(
      *urgent_worker_,
      [this, job = &checkpoints_.front()] {
        return MakeCheckpoint(files_, job->folder, job->system_key);
      },
      [this](Result<Store::CheckpointInfo> made) {
        working_ = false;
        Store::CheckpointDone done = std::move(checkpoints_.front().done);
        checkpoints_.pop_front();
        Start();
        done(std::move(made));
      });
}

void Flusher::StartJob() {
  working_ = true;
  flushed_last_ = false;
  worker_->Run([job = &jobs_.front()] { job->run(); },
               [this] {
                 working_ = false;
                 const env::Task run = std::move(jobs_.front().run);  // may hold what `done` reads
                 env::Task done = std::move(jobs_.front().done);
                 jobs_.pop_front();
                 done();  // may stop the flushes
                 Start();
               });
}

}  // namespace cairn::mvcc
