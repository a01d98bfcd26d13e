// TaskTable: what the planner keeps in memory of the records. It follows from them alone, but for what
// Dispatch notes. It reads a few records in a turn, so a large job takes a while to load.
#pragma once

#include <absl/container/btree_set.h>

#include <array>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "proto/cairn/jobs.pb.h"
#include "src/env/executor.h"
#include "src/objects/catalog/records.h"
#include "src/objects/ledger/placement.h"
#include "src/services/jobs/records/machine.h"

namespace cairn::jobs {

// The numbers of attempts are not in the log. So each leader numbers those of an older job in a range
// of its own, which begins at its term times this.
inline constexpr uint32_t kAttemptsOfTerm = 1000;

struct PlannedTask {
  jobspb::Task::State state = jobspb::Task::OPEN;
  uint32_t round = 0;
  uint32_t attempts = 0;  // that are known to have begun
  uint32_t running = 0;   // wanted attempts
  uint32_t orphans = 0;   // attempts whose workers have vanished under this leader
  bool seconded = false;  // it has had a second attempt in this round
  // The accepted result.
  uint64_t attempt = 0, session = 0, checksum = 0;
  const std::string* address = nullptr;
  const std::string* worker = nullptr;        // of the attempt that has ended last
  std::vector<const std::string*> failed_on;  // workers

  bool open() const { return state == jobspb::Task::OPEN || state == jobspb::Task::LOST; }
};

struct PlannedStage {
  std::vector<PlannedTask> tasks;
  uint32_t open = 0;
  // The open tasks without an attempt: those that have never failed or been lost, and the others.
  absl::btree_set<uint32_t> fresh, again;
  // Over the attempts that have succeeded.
  env::Duration time{0};
  uint32_t timed = 0;
  // What one attempt takes of a worker's budgets. That of the disk is an estimate, which only rises.
  uint64_t memory_bytes = 0, disk_bytes = 0;
  uint64_t wanted_memory = 0;  // its TaskMemory

  bool has_waiting() const { return !fresh.empty() || !again.empty(); }
};

// A job that has not ended.
struct PlannedJob {
  jobspb::Job record;                  // without counters and warnings
  std::array<PlannedStage, 2> stages;  // the maps, and the reduces
  bool loaded = false;                 // it runs, and has all its tasks
  bool inherited = false;              // it was there before this leader
  std::string doom;                    // not empty: why it must fail
  env::Time changed;                   // its record
  env::Time maps_closed;               // when the last open map got its result

  bool cramped = false;       // disk has been short, so its reduces do not begin early
  uint64_t claim = 0;         // the session of a worker whose memory is saved up for it
  uint64_t yields_to = 0;     // a job that has got its room, and must end first
  uint64_t evicted_from = 0;  // the session of a worker that must drop its files
  std::optional<env::Time> waits_since;
  std::string waits_for;  // as in JobInfo

  std::map<std::string, std::deque<uint32_t>> near;        // maps, by the members with their bytes
  std::map<uint64_t, absl::btree_set<uint32_t>> files_of;  // done maps, by session
  // The maps whose places workers must hear of, in that order. One may come several times.
  std::vector<uint32_t> news;
  uint64_t epoch = 0;
  std::set<std::string> texts;  // that the tasks point to

  PlannedStage& stage(bool reduce) { return stages[reduce ? 1 : 0]; }
  const PlannedStage& stage(bool reduce) const { return stages[reduce ? 1 : 0]; }
  PlannedTask& task(const jobspb::TaskId& id) { return stage(id.reduce()).tasks[id.index()]; }
  // Counts a wanted attempt in or out.
  void AddRunning(const jobspb::TaskId& id, int attempts);
  // Brings `fresh` and `again` in line with the task.
  void Requeue(bool reduce, uint32_t index);
};

struct EndedJob {
  std::string account;  // empty: nobody sees it
  int64_t ended = 0;
};

class TaskTable {
 public:
  TaskTable(env::Executor& executor, mvcc::Store& store) : executor_(executor), store_(store) {}

  void Note(const RecordChange& change);
  // From now on, changes are of this leader's term.
  void NoteCaughtUp() { caught_up_ = true; }
  // Whether an earlier leader may have begun attempts of it.
  bool IsOlder(const PlannedJob& job) const {
    return job.inherited || job.record.id() <= last_older_job_;
  }
  // Reads all records that have changed, and loads some more. Returns true if more is to be loaded.
  // After an error the task table may mix old and new, so use it only after a call that succeeds.
  Result<bool> Follow();
  // Whether it knows which jobs exist.
  bool ready() const { return !next_job_.has_value(); }
  // The attempts whose reports it has met since the last call.
  std::set<uint64_t> TakeReported() { return std::exchange(reported_, {}); }

  // Null unless it is loaded.
  PlannedJob* Find(uint64_t job);
  std::map<uint64_t, PlannedJob>& live() { return live_; }
  const std::map<uint64_t, PlannedJob>& live() const { return live_; }
  const std::map<uint64_t, EndedJob>& ended() const { return ended_; }
  const std::set<uint64_t>& unclean() const { return unclean_; }
  // The ended jobs by their end. Abandoned ones come first.
  const std::set<std::pair<int64_t, uint64_t>>& by_age() const { return by_age_; }

 private:
  Status LoadJobs();
  void SetJob(jobspb::Job record);
  void RemoveEnded(uint64_t id);
  void OpenReduces(PlannedJob& job);
  void LoadTasks(objects::CatalogRecords& records, PlannedJob& job, size_t* budget);
  void SetTask(PlannedJob& job, bool reduce, uint32_t index, const jobspb::Task& record);
  void NoteHistory(PlannedJob& job, const jobspb::Task& record, PlannedTask* task);
  std::vector<std::string> MembersWith(objects::CatalogRecords& records, uint64_t job,
                                       const jobspb::Split& split);

  env::Executor& executor_;
  mvcc::Store& store_;
  std::optional<uint64_t> next_job_ = 0;  // to load
  std::set<RecordChange> changes_;
  bool caught_up_ = false;
  uint64_t last_older_job_ = 0;
  std::set<uint64_t> reported_;
  objects::NodeRecords nodes_;
  std::map<uint64_t, PlannedJob> live_;
  std::map<uint64_t, EndedJob> ended_;
  std::set<uint64_t> unclean_;
  std::set<std::pair<int64_t, uint64_t>> by_age_;
};

}  // namespace cairn::jobs
