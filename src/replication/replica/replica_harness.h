// For tests: a replica that does nothing. A test overrides the functions that its subject calls.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "src/replication/replica/replica.h"

namespace cairn::replica {

class IdleReplica : public Replica {
 public:
  NodeId leader_now;

  void Propose(std::string_view, env::Time, ProposeDone) override {}
  void ReadIndex(env::Time, ReadDone) override {}
  void AskLeader(std::string_view, env::Time, QueryDone) override {}
  void SetQueryHandler(QueryHandler) override {}
  void SetDelayedQueryObserver(DelayedQueryObserver) override {}
  void ProposeConfChange(std::string_view, env::Time, ProposeDone) override {}
  void SetConfHandler(ConfHandler) override {}
  Status UndoConfChange(std::string_view) override { return OkStatus(); }
  std::vector<UnappliedConf> UnappliedConfs() const override { return {}; }
  void SetConfObserver(Observer) override {}
  void Campaign() override {}
  void TransferLeadership(NodeId, TransferDone) override {}
  void SetSnapshotHooks(SnapshotHooks*) override {}
  void OfferSnapshot(NodeId, const raft::Snapshot&) override {}
  void SnapshotFailed(NodeId, LogIndex) override {}
  void HoldLog(std::optional<LogIndex>) override {}
  Status health() const override { return {}; }
  void Stop(const Status&) override {}
  raft::NodeStatus status() const override { return {}; }
  NodeId leader() const override { return leader_now; }
  Term term() const override { return Term(1); }
  Stats stats() const override { return {}; }
  void SetObserver(Observer) override {}
  void OnFrame(NodeId, uint8_t, SharedBytes) override {}
  void OnPeerConnected(NodeId) override {}
  void OnPeerDisconnected(NodeId, const Status&) override {}
};

}  // namespace cairn::replica
