// Quota: limits the size of this member's data (--quota-backend-bytes). It counts the files and the
// windows that are not flushed yet (DataBytes). After deletes and a compaction, there is room again
// as soon as the files have shrunk.
//
// Up to half of the files may be versions that compactions hide (mvcc/reclaimer.h). A member close
// to its quota removes them, and refuses nothing because of them. Meanwhile the data may exceed the
// quota by an eighth. Beyond that, requests are refused, because a merge may take long or lack disk
// space.
//
// The member that receives a request checks whether the new data fits. If not, it raises its
// NOSPACE alarm through the log and refuses the request. From that entry on, every member refuses
// such requests when they are applied, until the alarm is disarmed.
//
// Requests accepted by other members also fill this member. So it measures its data again whenever
// the applied entries may have used up the remaining room, and raises the alarm if they have.
// Entries already on their way are still applied.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "src/base/types.h"
#include "src/env/timer.h"
#include "src/replication/replica/replica.h"
#include "src/services/frontend/proposer.h"
#include "src/store/alarm/alarms.h"
#include "src/store/mvcc/store.h"

namespace cairn::frontend {

// Without --quota-backend-bytes, as in etcd.
inline constexpr int64_t kDefaultQuotaBytes = int64_t{2} << 30;

// The size of the store's data, on disk and in windows that are not flushed yet. Status.dbSize
// shows it and the quota limits it.
uint64_t DataBytes(const mvcc::StoreStats& stats);

class Quota {
 public:
  // What it refers to must outlive the quota.
  struct Parts {
    env::Executor& executor;
    replica::Replica& replica;
    mvcc::Store& store;
    const alarm::Alarms& alarms;
    NodeId self;
    std::string store_name;       // for the log
    env::Duration alarm_timeout;  // how long it may take to raise the alarm
    // Has the state machine run the task once, when its entries have added more than `bytes`.
    std::function<void(uint64_t bytes, env::Task)> tell_of_growth;
    Proposer::OtherWay other_way = {};  // for the alarm
  };

  explicit Quota(Parts parts, int64_t bytes = -1);

  int64_t limit() const { return limit_; }  // negative: none
  // While `may_be_old` says that the limit may have been raised, all data fits. Otherwise a member
  // that catches up would raise the alarm for the whole cluster.
  void SetLimit(int64_t bytes, std::function<bool()> may_be_old = nullptr);
  // Whether a request that adds `cost` bytes may go on. If not, call Refuse.
  bool Admit(uint64_t cost);
  // Raises the alarm, and then runs `answer`, also if that has failed. Runs it at once if the alarm
  // is raised already.
  void Refuse(env::Task answer);
  // Whether the members' disks can take more. If not, refuse the request without an alarm.
  bool DiskAdmits() const { return !parts_.replica.DisksAreFull(); }
  // Call this when the store's removed_revision() has advanced.
  void OnRemoval();

 private:
  void PollPeriodically();
  void Measure();
  // Whether the data may grow to `bytes`.
  bool Fits(uint64_t bytes);
  // Called when the entries applied since the last measurement may have used up the remaining room.
  void OnGrowth();
  // The size from which it is worth merging all files to remove what compactions hide.
  uint64_t WorthRemoval() const;
  // Starts the removal of compacted versions. Returns true while some remain.
  bool MakeRoom();
  void RaiseAlarm();

  const Parts parts_;
  int64_t limit_ = -1;  // negative: no limit
  // The size at the last measurement, plus the cost of all requests admitted since.
  uint64_t bytes_ = 0;
  env::Time measured_at_;
  // The size after the last removal, or at the start. Only data added since then can make another
  // removal worthwhile.
  uint64_t bytes_after_removal_ = 0;
  // The last compaction whose removal was requested.
  int64_t removing_revision_ = 0;
  env::Timer poll_timer_{parts_.executor};
  bool raising_ = false;  // the alarm is on its way through the log
  // Answers that wait for the alarm. The front end's limit on open calls bounds the list.
  std::vector<env::Task> refused_;
  std::function<bool()> limit_may_be_old_;  // may be null
};

}  // namespace cairn::frontend
