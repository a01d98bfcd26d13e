// GroupMember: one Raft group on this process: its state, its replica, and the parts that work
// beside the replica. All of it lives on one loop. HostLoop has the parts that the groups of that
// loop share. Services see only a StoreCopy.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "src/cluster/leader/auto_compactor.h"
#include "src/cluster/leader/lease_duties.h"
#include "src/cluster/leader/state_comparison.h"
#include "src/cluster/member/cluster_duties.h"
#include "src/cluster/member/format_gate.h"
#include "src/cluster/member/group_scope.h"
#include "src/cluster/member/group_state.h"
#include "src/cluster/member/groups/mover.h"
#include "src/cluster/member/key_store_copy.h"
#include "src/cluster/member/member_options.h"
#include "src/cluster/member/repair/failure_handler.h"
#include "src/cluster/member/snapshots/snapshots.h"
#include "src/net/transport/transport.h"

namespace cairn::member {

class HostLoop;
struct LogOfGroup;

// The first group is not in the map. Its record has only a group, a name and a kind.
placement::StoreRecord FirstRecord();

class GroupMember final : public KeyStoreCopy {
 public:
  // Reads the group's state. `host` outlives the member.
  static Result<std::unique_ptr<GroupMember>> Load(HostLoop& host, placement::StoreRecord record,
                                                   GroupOptions options, GroupFiles files,
                                                   LogOfGroup log);
  static GroupMember& Of(StoreCopy& copy) { return static_cast<GroupMember&>(copy); }
  GroupMember(const GroupMember&) = delete;
  GroupMember& operator=(const GroupMember&) = delete;

  const placement::StoreRecord& record() const override { return Own(record_); }
  env::Env env() const override { return env_; }
  background::Board& board() const override;
  bool serves() const override { return Own(serves_); }
  const Status& damage() const override { return state().damage; }
  void OnReadFailed(const Status& why) override { failures_->OnReadFailed(why); }
  replica::Replica& replica() override { return *Own(gate_); }
  mvcc::ObserverList<>& replica_observers() override { return replica_observers_; }
  void SetQueryHandler(command::QueryKind kind, replica::Replica::QueryHandler handler) override {
    query_handlers_[kind] = std::move(handler);
  }
  mvcc::Store& store() override { return *state().store; }
  mvcc::SortedFiles* files() override { return state().files; }
  apply::KindApplier& kind_applier() override { return *state().kind_applier; }
  apply::Applier& applier() override { return *state().applier; }
  ClusterId cluster_id() const override { return state().cluster.id(); }
  alarm::Alarms& alarms() override { return state().alarms; }
  auth::Directory& directory() override { return state().directory; }
  const version::Versions& versions() const override { return state().versions; }

  env::Duration election_timeout() const override { return options_.replica.election_timeout; }
  mvcc::WatchHub& watch_hub() override { return state().watch_hub; }
  membership::Cluster& cluster() override { return state().cluster; }
  bool LacksUsers() const override;
  RepairStatus repair_status() const override {
    return {lost_entries().size(), rejoining(), comparison_stats().hashes};
  }
  lease::Lessor& lessor() override { return state().lessor; }
  const lease::Lessor& lessor() const { return state().lessor; }
  const lease::Keeper& keeper() const override { return Own(leases_)->keeper(); }
  void TimeLeases(bool on) override;
  void SetDutyLog(leader::DutyLog* log) override {
    duty_log_ = log;
    leases_->SetLog(log);
    if (auto_compactor_) auto_compactor_->SetLog(log);
  }
  const leader::AutoCompaction& auto_compaction() const override { return auto_compaction_; }
  const FilesKind& files_kind() const override { return options_.files; }
  std::string ScratchFolder(const std::string& name) const override {
    return state().home.incoming() + "." + name;
  }
  void CheckStore() const override;
  Gather& gather() override { return gather_; }

  // ---- For the process

  // For the steps that bring the cluster to version::kOldestServed. All else uses replica().
  replica::Replica& ungated_replica() { return *Own(replica_); }
  // Call this inside each entry that may have raised the version.
  void OnVersionChanged() { gate_->Review(); }
  FailureHandler& failures() { return *failures_; }
  // Proposes a command for one of the leader's duties. It goes through the DutyLog if one is set.
  void ProposeDuty(std::string_view command, env::Time deadline,
                   replica::Replica::ProposeDone done) {
    if (duty_log_ != nullptr) return duty_log_->ProposeDuty(command, deadline, std::move(done));
    gate_->Propose(command, deadline, std::move(done));
  }
  const GroupOptions& options() const { return options_; }
  // This member has lost its promises, and no leader has readmitted it yet. It neither votes nor
  // acknowledges until that is durable (docs/internals/snapshots.md#damage, raft/rejoin.cc).
  bool rejoining() const { return Own(rejoining_); }
  // Entries whose data the log has lost.
  std::vector<raft::EntryId> lost_entries() const { return Own(wal_).Lost(id()); }
  // Nothing is damaged as far as this member knows.
  bool whole() const { return damage().ok() && !rejoining() && lost_entries().empty(); }
  // It asks the other members for a snapshot.
  bool wants_snapshot() const { return snapshots_->wanting(); }
  leader::ComparisonStats comparison_stats() const {
    return comparison_ ? comparison_->stats() : leader::ComparisonStats();
  }

  // ---- For its HostLoop

  // Starts to take part in the group. Before that, only the state may be used.
  Status Start();
  // From now on nothing of the group runs, and it can be destroyed.
  void CutOff() { scope_.Close(); }
  // Runs inside each entry of the first group that changes the map. It should only note that.
  void SetMapObserver(env::Task observer) { state_->map_observer = std::move(observer); }
  // Runs when the configuration in force has changed, or the rejoin request has ended.
  void SetConfObserver(env::Task observer) { conf_observer_ = std::move(observer); }
  // Runs before each of its frames.
  void SetSendObserver(env::Task observer) { scope_.SetSendObserver(std::move(observer)); }
  void SetRecord(const placement::StoreRecord& record);
  // Takes the place of the member's option, unless the group's kind has its own rule.
  void SetAutoCompaction(leader::AutoCompaction wanted);
  // A group other than the first takes its cluster() and versions() from HostView::cluster().
  void FollowFirstGroup();
  void OnFrame(NodeId from, uint8_t kind, SharedBytes payload);
  // A member has connected that this one does not know: see Snapshots.
  void OnStranger(NodeId node) { snapshots_->OnStranger(node); }

 private:
  GroupMember(HostLoop& host, placement::StoreRecord record, GroupOptions options, LogOfGroup log);
  template <class Part>
  const Part& Own(const Part& part) const {
    scope_.AssertCurrent();
    return part;  // NOLINT: it is always a member
  }
  GroupState& state() const { return *Own(state_); }
  bool is_first() const { return id() == kFirstGroup; }
  void OnReadmitted();
  void OnConfChanged();
  void UpdateServes();
  Status CheckLogIsLongEnough();
  Status OpenReplica();
  Result<replica::Options> ReplicaOptions(const raft::ConfState& first);
  void StartLeaderDuties();
  void StartAutoCompactor();
  void AnswerQuestions();
  void Observe();

  HostLoop& host_;
  placement::StoreRecord record_;
  const GroupOptions options_;
  bool rejoining_ = false;
  bool serves_ = false;
  bool times_leases_ = options_.times_leases;
  mvcc::ObserverList<> replica_observers_;
  env::Task conf_observer_ = [] {};
  std::map<command::QueryKind, replica::Replica::QueryHandler> query_handlers_;
  Gather gather_;
  // Declared in order of creation; each uses only those above it.
  GroupScope scope_;
  const env::Env env_;
  const std::unique_ptr<wal::Wal> loop_log_;  // null on the main loop
  wal::Wal& wal_;
  std::unique_ptr<GroupState> state_;
  std::unique_ptr<replica::Replica> replica_;
  std::unique_ptr<FormatGate> gate_;
  std::unique_ptr<FailureHandler> failures_;
  std::unique_ptr<Snapshots> snapshots_;
  std::unique_ptr<leader::LeaseDuties> leases_;
  std::unique_ptr<leader::StateComparison> comparison_;    // null while the state is damaged
  std::unique_ptr<leader::AutoCompactor> auto_compactor_;  // null while all history is kept
  std::unique_ptr<ClusterDuties> cluster_duties_;          // only in the first group
  std::unique_ptr<Mover> mover_;                           // only in the others
  // For each compactor that it makes.
  leader::AutoCompaction auto_compaction_ = options_.auto_compaction;
  leader::DutyLog* duty_log_ = nullptr;
};

}  // namespace cairn::member
