// WalImpl: the Wal. Safety depends on the order of write, sync and acknowledgement, which
// wal_impl.cc shows from top to bottom. Other objects know what is written, and where:
//
//   WriteQueue    what is not durable yet
//   GroupLogs     what each group has in the log
//   Segments      the files
//   LogEnd        the place of the next record
//   EntryReader   reads the files
#pragma once

#include <map>
#include <memory>
#include <vector>

#include "src/replication/wal/disk_check.h"
#include "src/replication/wal/entry_reader.h"
#include "src/replication/wal/group_logs.h"
#include "src/replication/wal/idle_timer.h"
#include "src/replication/wal/log_end.h"
#include "src/replication/wal/record_builder.h"
#include "src/replication/wal/recovery.h"
#include "src/replication/wal/segments.h"
#include "src/replication/wal/wal.h"
#include "src/replication/wal/write_queue.h"

namespace cairn::wal {

class WalImpl final : public Wal {
 public:
  // `active` is open for writing, and so is `next` when a segment is prepared.
  WalImpl(env::Env env, Options options, RecoveredLog found, std::unique_ptr<env::File> active,
          std::unique_ptr<env::File> next);

  std::vector<GroupId> Groups() const override { return groups_.Ids(); }
  size_t max_groups() const override;
  GroupState Recovered(GroupId group) const override;
  void Close(GroupId group, Done done) override;
  void End(GroupId group, Done done) override;
  void Append(Write write, Done done) override;
  size_t max_entry_bytes() const override { return queue_.max_entry_bytes(); }
  Result<std::vector<raft::Entry>> Read(GroupId group, LogIndex first, LogIndex last,
                                        size_t max_bytes) override;
  std::vector<LogIndex> ConfIndexes(GroupId group) const override;
  std::vector<raft::EntryId> Lost(GroupId group) const override;
  bool Mend(GroupId group, const raft::Entry& entry, Done done) override;
  void Check(CheckPlace from, uint64_t about_bytes, CheckDone done) override;
  LogIndex DamagedUpTo(GroupId group) const override;
  void Cut(GroupId group, raft::EntryId upto) override;
  uint64_t RetainedBytes(GroupId group) const override;
  uint64_t WrittenBytes(GroupId group) const override;
  Reach ReachOf(GroupId group) const override;
  void Upgrade(Done done) override { segments_.Upgrade(std::move(done)); }
  Status failure() const override { return failed_; }
  Stats stats() const override;
  void SetSyncObserver(SyncObserver observer) override { observer_ = std::move(observer); }

 private:
  enum class Phase {
    kReady,      // the next record may begin
    kYielding,   // it begins at the end of this turn, after other components have sent their data
    kGathering,  // it waits a moment for the writes of other busy groups
    kWaitsForSegment,  // its batch is taken, but there is no room for it
    kWriting,          // it is being written
  };
  bool IsBusy() const { return phase_ != Phase::kReady && phase_ != Phase::kYielding; }

  // ---- One record, in the order of the steps ----
  void OnTurnEnd();
  void Gather();
  void StartRecord(bool may_inline);
  void BuildRecord();
  bool Fits() const;
  bool EnsureRoom();
  void PlaceBatch();
  void WriteRecord(bool may_inline);
  void OnWritten(const Status& status, env::Duration took);
  // ---- Other events ----
  void OnIdle();
  void OnPrepared(const Status& status);
  void Fail(const Status& status);

  // ---- Many groups ----
  void CloseFor(WriteQueue::Purpose purpose, GroupId group, Done done);
  void CarryOn();
  void Carry(GroupId group, const GroupLog& log);

  // ---- Damage ----
  uint64_t DurableEnd(uint64_t segment) const;
  void OnChecked(uint64_t from_segment, const DiskCheckResult& found, CheckDone done);
  void NoteLost(const DiskCheckResult::LostEntry& lost);
  void MendHead(const DiskCheckResult::DamagedHead& head);
  bool MaybePostponeRepair(const Status& outcome, uint64_t segment);
  void Leave(uint64_t segment);

  env::Env env_;
  const Options options_;
  const uint64_t log_id_;
  uint8_t version_;  // of the next record

  WriteQueue queue_;
  GroupLogs groups_;
  Segments segments_;
  LogEnd end_;
  EntryReader reader_;
  std::vector<GroupId> to_carry_;  // not looked at since the active segment began
  // Completions of Mend hold these weakly, and Close drops them.
  std::map<GroupId, std::shared_ptr<const bool>> mending_;

  Phase phase_ = Phase::kReady;
  bool crowded_ = false;          // the last record held many writes of several groups
  bool needs_free_loop_ = false;  // the last record had a write that yields
  bool lacks_room_ = false;       // the next segment could not be prepared
  Status failed_;                 // the first error; nothing is written after it
  RecordBuilder builder_;
  Stats stats_;
  SyncObserver observer_;
  IdleTimer idle_;
  env::TurnTask turn_end_;
  env::Timer gathered_{env_.executor};
  env::Timer fill_{env_.executor};  // of the short segment's successor
  // Declared last, so it is destroyed first: its work uses the rest.
  std::unique_ptr<env::Worker> checker_;
  std::unique_ptr<env::Worker> writer_;
};

}  // namespace cairn::wal
