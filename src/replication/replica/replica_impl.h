// ReplicaImpl keeps the order of a turn (replica.cc); its parts do the work. Each part owns the
// facts that its header names, and only it changes them:
//
//   Turns, Ticks               when the replica works, and whether it has stopped
//   Neighbour, Throttle        its share of what the process's replicas have together
//   FairTurns, WriteWindow     how much it does at once beside a lighter replica
//   ReadLeaseClock             the time for the core's read leases
//   ClientCommands             commands of our clients; CommandForwarder sends them to the leader
//   ForwardedCommands          commands that others send to us as the leader; LogRoom is for both
//   ApplyQueue                 committed entries on their way into the state machine
//   LinearizableReads          reads
//   LoggedConfs                membership changes in the log
//   ConfProposer, ConfApplier  propose and apply membership changes
//   QueryAsker                 queries to the leader; QueryResponder answers them
//   LeadershipTransfers        clients that wait for another leader
//   LogCutter, LogReads        the old part of the log
//   LostEntries                entries without their data
//   DiskWatch, PeerWarnings    problems that cause no error
#pragma once

#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "src/env/timer.h"
#include "src/replication/replica/apply_queue.h"
#include "src/replication/replica/commands/client_commands.h"
#include "src/replication/replica/commands/forwarded_commands.h"
#include "src/replication/replica/commands/log_room.h"
#include "src/replication/replica/fair_turns.h"
#include "src/replication/replica/log/disk_watch.h"
#include "src/replication/replica/log/log_cutter.h"
#include "src/replication/replica/log/log_reads.h"
#include "src/replication/replica/log/lost_entries.h"
#include "src/replication/replica/membership/conf_applier.h"
#include "src/replication/replica/membership/conf_proposer.h"
#include "src/replication/replica/membership/leadership_transfers.h"
#include "src/replication/replica/membership/logged_confs.h"
#include "src/replication/replica/neighbours.h"
#include "src/replication/replica/peer_warnings.h"
#include "src/replication/replica/reads/linearizable_reads.h"
#include "src/replication/replica/reads/query_asker.h"
#include "src/replication/replica/reads/query_responder.h"
#include "src/replication/replica/reads/read_lease_clock.h"
#include "src/replication/replica/replica.h"
#include "src/replication/replica/throttle.h"
#include "src/replication/replica/ticks.h"
#include "src/replication/replica/turns.h"
#include "src/replication/replica/write_window.h"

namespace cairn::replica {

class ReplicaImpl final : public Replica {
 public:
  ReplicaImpl(env::Env env, const Options& options, wal::Wal& wal, transport::Sender& sender,
              StateMachine& machine, const raft::Config& config, const raft::Restored& restored);

  // Call it right after the construction: see LostEntries::ConfsMissing.
  void ConfsMissing() { lost_.ConfsMissing(); }
  // Call it once, right after the construction, if Options::installed is set.
  void TellLogOfInstall(bool begin_anew, const raft::HardState& hard_state);

  void Propose(std::string_view command, env::Time deadline, ProposeDone done) override;
  bool HasRoomFor(size_t bytes) const override { return commands_.HasRoomFor(bytes); }
  bool DisksAreFull() const override {
    return options_.disks_are_full && options_.disks_are_full();
  }
  void ProposeConfChange(std::string_view command, env::Time deadline, ProposeDone done) override;
  void SetConfHandler(ConfHandler handler) override { confs_.SetHandler(std::move(handler)); }
  Status UndoConfChange(std::string_view command) override;
  std::vector<UnappliedConf> UnappliedConfs() const override { return logged_confs_.unapplied(); }
  void SetConfObserver(Observer observer) override { conf_observer_ = std::move(observer); }
  void ReadIndex(env::Time deadline, ReadDone done) override;
  void AskLeader(std::string_view query, env::Time deadline, QueryDone done) override;
  void SetQueryHandler(QueryHandler handler) override { responder_.SetHandler(std::move(handler)); }
  void SetDelayedQueryObserver(DelayedQueryObserver observer) override {
    responder_.SetDelayedQueryObserver(std::move(observer));
  }
  void Campaign() override;
  void TransferLeadership(NodeId to, TransferDone done) override {
    executor_.AssertCurrent();
    transfers_.Begin(to, std::move(done));
  }
  void SetSnapshotHooks(SnapshotHooks* hooks) override { snapshot_hooks_ = hooks; }
  void OfferSnapshot(NodeId to, const raft::Snapshot& snapshot) override;
  void SnapshotFailed(NodeId to, LogIndex index) override;
  void HoldLog(std::optional<LogIndex> index) override { cutter_.Hold(index); }
  Status health() const override { return turns_.running() ? options_.damage : stopped(); }
  Status stopped() const override { return turns_.stopped(); }
  void Stop(const Status& why) override { turns_.Stop(why); }
  void End(const Status& why) override { turns_.End(why); }
  raft::NodeStatus status() const override { return node_.status(); }
  NodeId leader() const override { return turns_.running() ? node_.leader() : kNobody; }
  Term term() const override { return node_.term(); }
  Stats stats() const override;
  void SetObserver(Observer observer) override { observer_ = std::move(observer); }

  void OnFrame(NodeId from, uint8_t kind, SharedBytes payload) override;
  void OnPeerConnected(NodeId peer) override;
  void OnPeerDisconnected(NodeId peer, const Status& why) override;

 private:
  // replica.cc
  void RunTurn();
  void Work();
  void SubmitCommands();
  void HandleReady(raft::Ready ready);
  void SendAll(std::vector<raft::Message>& messages);
  void Write(raft::Persist persist);
  void OnDurable(raft::WriteId id, Term term, std::vector<raft::Message>& messages,
                 const Status& status);
  void OnSoftState(const raft::SoftState& state);
  void OnPromisesLost();
  void SubmitQueries();
  void OnTick();
  void ScheduleTick();
  bool IsIdle() const;
  void Wake();
  void ExpireRequests();
  void OnEnd();

  // inputs.cc
  Status Refusal() const;
  Status MayTake(std::string_view command) const;
  bool TakeFrame(NodeId from, FrameKind kind, const SharedBytes& payload);
  bool TakeMessage(NodeId from, const SharedBytes& payload);

  env::Executor& executor_;
  const Options options_;
  wal::Wal& wal_;
  transport::Sender& sender_;
  StateMachine& machine_;
  raft::RawNode node_;

  Turns turns_;
  Neighbour neighbour_;
  FairTurns fair_turns_;
  WriteWindow window_;
  Throttle write_throttle_, read_throttle_;
  Ticks ticks_;
  env::Timer tick_timer_{executor_};
  ReadLeaseClock clock_;
  // Options::installed is being recorded in the log, and nothing may be promised before that is
  // durable.
  bool telling_install_ = false;
  raft::SoftState soft_state_;  // as last reported to the observer
  Term observed_term_;          // at that time
  Observer observer_;
  Observer conf_observer_;
  SnapshotHooks* snapshot_hooks_ = nullptr;
  Stats stats_;  // counters that belong to no part

  // Distinguishes this process from all others, and from itself before a restart.
  const uint64_t incarnation_;
  LinearizableReads reads_;
  LogRoom room_;
  CommandAppender appender_;
  ConfProposer confs_;
  ClientCommands commands_;
  ForwardedCommands forwarded_;
  LoggedConfs logged_confs_;
  ConfApplier conf_applier_;
  ApplyQueue apply_queue_;
  QueryAsker asker_;
  QueryResponder responder_;
  LeadershipTransfers transfers_;
  LogCutter cutter_;
  LostEntries lost_;
  LogReads log_reads_;
  DiskWatch disk_;
  PeerWarnings warnings_;
};

}  // namespace cairn::replica
