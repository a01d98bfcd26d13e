// GroupMember: one Raft group on this process: its state, its replica, and the parts that work
// beside the replica. What all groups of a process share belongs to Host.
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
#include "src/cluster/member/gather.h"
#include "src/cluster/member/group_scope.h"
#include "src/cluster/member/group_state.h"
#include "src/cluster/member/groups/mover.h"
#include "src/cluster/member/host_parts.h"
#include "src/cluster/member/member_options.h"
#include "src/cluster/member/repair/failure_handler.h"
#include "src/cluster/member/repair/rejoin.h"
#include "src/cluster/member/snapshots/snapshots.h"
#include "src/cluster/membership/majority_clock.h"
#include "src/env/env.h"
#include "src/net/transport/transport.h"
#include "src/replication/replica/replica.h"
#include "src/store/command/query_kind.h"
#include "src/store/mvcc/observer_list.h"

namespace cairn::member {

// The first group is not in the map. Its record has only a group, a name and a kind.
placement::StoreRecord FirstRecord();

class GroupMember final {
 public:
  // Reads the group's state. `host` outlives the member.
  static Result<std::unique_ptr<GroupMember>> Load(const HostParts& host,
                                                   placement::StoreRecord record,
                                                   GroupOptions options, GroupFiles files);
  GroupMember(const GroupMember&) = delete;
  GroupMember& operator=(const GroupMember&) = delete;

  GroupId id() const { return state_->group; }
  const placement::StoreRecord& record() const { return record_; }
  const std::string& name() const { return record_.name; }
  const std::string& kind() const { return record_.kind; }
  // Its executor drops all tasks and timers when the group closes.
  env::Env env() const { return env_; }
  // All of the group belongs to this loop (src/env/lanes.h). Only the main loop changes its record.
  env::Lane lane() const { return lane_; }
  // Whether new calls of clients should go to this copy. False while it is damaged or catching up
  // after a move, and shortly before a move takes it out of the group. Cheap.
  bool serves() const { return serves_; }
  // The cluster is closed, and this copy has not got its users yet. It does not begin to serve.
  bool LacksUsers() const;
  // The machine that StoreKind::make has returned.
  apply::KindApplier& kind_applier() { return *state_->kind_applier; }
  replica::Replica& replica() { return *replica_; }
  mvcc::Store& store() { return *state_->store; }
  mvcc::SortedFiles* files() { return state_->files; }  // the store's; null if they are damaged
  mvcc::WatchHub& watch_hub() { return state_->watch_hub; }
  const FilesKind& files_kind() const { return options_.files; }
  // A path on the store's file system. Each start removes all folders whose paths begin with it.
  std::string ScratchFolder(const std::string& name) const {
    return state_->home.incoming() + "." + name;
  }
  // Has the scrubber read the store's files soon, because a reader has found damage.
  void CheckStore() const { host_.check_store(id()); }
  apply::Applier& applier() { return *state_->applier; }
  membership::Cluster& cluster() { return state_->cluster; }
  alarm::Alarms& alarms() { return state_->alarms; }
  auth::Directory& directory() { return state_->directory; }
  lease::Lessor& lessor() { return state_->lessor; }
  const lease::Lessor& lessor() const { return state_->lessor; }
  const version::Versions& versions() const { return state_->versions; }
  const lease::Keeper& keeper() const { return leases_->keeper(); }
  FailureHandler& failures() { return *failures_; }
  // The process's clock for all that deletes by age. The first call makes it ask the other members.
  const membership::MajorityClock& UseClock() {
    clock_->Start();
    return *clock_;
  }

  // Called when the leader changes or the replica stops.
  mvcc::ObserverList<>& replica_observers() { return replica_observers_; }
  // Lets a service answer the queries to the leader (Replica::AskLeader) that begin with the byte
  // `kind`. It takes one of the numbers of its commands. A null handler ends that.
  void SetQueryHandler(command::QueryKind kind, replica::Replica::QueryHandler handler) {
    query_handlers_[kind] = std::move(handler);
  }

  // The ends of leases and automatic compactions go through `log`. Null ends that.
  void SetDutyLog(leader::DutyLog* log) {
    duty_log_ = log;
    leases_->SetLog(log);
    if (auto_compactor_) auto_compactor_->SetLog(log);
  }
  // As Replica::Propose, for another duty of the leader that must go the same way.
  void ProposeDuty(std::string_view command, env::Time deadline,
                   replica::Replica::ProposeDone done) {
    if (duty_log_ != nullptr) return duty_log_->ProposeDuty(command, deadline, std::move(done));
    replica_->Propose(command, deadline, std::move(done));
  }
  // While this is off, no lease ends here, and none is kept alive. Afterwards each lease gets its
  // time as from a new leader.
  void TimeLeases(bool on);
  // Set if this group stands for a store whose data is in other groups. Backups then use it.
  Gather& gather() { return gather_; }
  const GroupOptions& options() const { return options_; }
  const leader::AutoCompaction& auto_compaction() const { return auto_compaction_; }

  // Not Ok: the state is damaged, for this reason, and is being fetched from another member.
  const Status& damage() const { return state_->damage; }
  // This member has lost its promises, and no leader has readmitted it yet.
  bool rejoining() const { return rejoin_ && rejoin_->active(); }
  // Entries whose data the log has lost.
  std::vector<raft::EntryId> lost_entries() const { return wal().Lost(id()); }
  // Nothing is damaged as far as this member knows.
  bool whole() const { return damage().ok() && !rejoining() && lost_entries().empty(); }
  // It asks the other members for a snapshot.
  bool wants_snapshot() const { return snapshots_->wanting(); }
  leader::ComparisonStats comparison_stats() const {
    return comparison_ ? comparison_->stats() : leader::ComparisonStats();
  }

  // ---- For the Host

  // Starts to take part in the group. Before that, only the state may be used.
  Status Start(transport::Sender& sender);
  // From now on nothing of the group runs, and it can be destroyed.
  void CutOff() { scope_.Close(); }
  // Runs inside each entry of the first group that changes the map. It should only note that.
  void SetMapObserver(env::Task observer) { state_->map_observer = std::move(observer); }
  void SetClock(membership::MajorityClock* clock) { clock_ = clock; }
  void SetRecord(const placement::StoreRecord& record);
  // Takes the place of the member's option, unless the group's kind has its own rule.
  void SetAutoCompaction(leader::AutoCompaction wanted);
  // A group other than the first takes its cluster() and versions() from the first.
  void FollowFirstGroup();
  void OnFrame(NodeId from, uint8_t kind, SharedBytes payload);
  // A member has connected that this one does not know: see Snapshots.
  void OnStranger(NodeId node) { snapshots_->OnStranger(node); }

 private:
  GroupMember(const HostParts& host, placement::StoreRecord record, GroupOptions options);
  bool is_first() const { return id() == kFirstGroup; }
  wal::Wal& wal() const { return lane_log_ ? *lane_log_ : host_.log.wal(); }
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

  const HostParts& host_;
  placement::StoreRecord record_;
  const GroupOptions options_;
  transport::Sender* sender_ = nullptr;  // the process's
  std::optional<Rejoin> rejoin_;         // from Start on
  bool serves_ = false;
  bool times_leases_ = options_.times_leases;
  mvcc::ObserverList<> replica_observers_;
  std::map<command::QueryKind, replica::Replica::QueryHandler> query_handlers_;
  Gather gather_;
  // Declared in order of creation; each uses only those above it.
  const env::Lane lane_;
  GroupScope scope_;
  const env::Env env_;
  std::unique_ptr<wal::Wal> lane_log_;  // null on the main loop
  std::unique_ptr<GroupState> state_;
  std::unique_ptr<replica::Replica> replica_;
  std::unique_ptr<FailureHandler> failures_;
  std::unique_ptr<Snapshots> snapshots_;
  std::unique_ptr<leader::LeaseDuties> leases_;
  std::unique_ptr<leader::StateComparison> comparison_;    // null while the state is damaged
  std::unique_ptr<leader::AutoCompactor> auto_compactor_;  // null while all history is kept
  std::unique_ptr<ClusterDuties> cluster_duties_;          // only in the first group
  std::unique_ptr<Mover> mover_;                           // only in the others
  membership::MajorityClock* clock_ = nullptr;             // the process's, once the group is open
  // For each compactor that it makes.
  leader::AutoCompaction auto_compaction_ = options_.auto_compaction;
  leader::DutyLog* duty_log_ = nullptr;
};

}  // namespace cairn::member
