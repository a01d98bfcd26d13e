// FormatGate: a group's replica as its services and duties see it. Their commands, reads and queries
// wait until the cluster has agreed on version::kOldestServed, as they would wait for a leader. So
// none of them needs the rules of an earlier format. All else passes at once.
#pragma once

#include <absl/functional/any_invocable.h>

#include <list>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "src/cluster/version/versions.h"
#include "src/env/timer.h"
#include "src/replication/replica/replica.h"

namespace cairn::member {

class FormatGate final : public replica::Replica {
 public:
  // The arguments outlive it.
  FormatGate(env::Executor& executor, Replica& replica, const version::Versions& versions)
      : executor_(executor), replica_(replica), versions_(versions) {}

  // Call this when the agreed version or the replica's health may have changed, also inside an entry.
  void Review();

  void Propose(std::string_view command, env::Time deadline, ProposeDone done) override;
  void ProposeConfChange(std::string_view command, env::Time deadline, ProposeDone done) override;
  void ReadIndex(env::Time deadline, ReadDone done) override;
  void AskLeader(std::string_view query, env::Time deadline, QueryDone done) override;
  void Stop(const Status& why) override;
  void End(const Status& why) override;

  bool HasRoomFor(size_t bytes) const override { return replica_.HasRoomFor(held_bytes_ + bytes); }
  bool DisksAreFull() const override { return replica_.DisksAreFull(); }
  void SetConfHandler(ConfHandler handler) override { replica_.SetConfHandler(std::move(handler)); }
  Status UndoConfChange(std::string_view command) override {
    return replica_.UndoConfChange(command);
  }
  std::vector<replica::UnappliedConf> UnappliedConfs() const override {
    return replica_.UnappliedConfs();
  }
  void SetConfObserver(Observer observer) override {
    replica_.SetConfObserver(std::move(observer));
  }
  void SetQueryHandler(QueryHandler handler) override {
    replica_.SetQueryHandler(std::move(handler));
  }
  void SetDelayedQueryObserver(DelayedQueryObserver observer) override {
    replica_.SetDelayedQueryObserver(std::move(observer));
  }
  void Campaign() override { replica_.Campaign(); }
  void TransferLeadership(NodeId to, TransferDone done) override {
    replica_.TransferLeadership(to, std::move(done));
  }
  void SetSnapshotHooks(replica::SnapshotHooks* hooks) override {
    replica_.SetSnapshotHooks(hooks);
  }
  void OfferSnapshot(NodeId to, const raft::Snapshot& snapshot) override {
    replica_.OfferSnapshot(to, snapshot);
  }
  void SnapshotFailed(NodeId to, LogIndex index) override { replica_.SnapshotFailed(to, index); }
  void HoldLog(std::optional<LogIndex> index) override { replica_.HoldLog(index); }
  Status health() const override { return replica_.health(); }
  Status stopped() const override { return replica_.stopped(); }
  raft::NodeStatus status() const override { return replica_.status(); }
  NodeId leader() const override { return replica_.leader(); }
  Term term() const override { return replica_.term(); }
  replica::Stats stats() const override { return replica_.stats(); }
  void SetObserver(Observer observer) override { replica_.SetObserver(std::move(observer)); }
  void OnFrame(NodeId from, uint8_t kind, SharedBytes payload) override {
    replica_.OnFrame(from, kind, std::move(payload));
  }
  void OnPeerConnected(NodeId peer) override { replica_.OnPeerConnected(peer); }
  void OnPeerDisconnected(NodeId peer, const Status& why) override {
    replica_.OnPeerDisconnected(peer, why);
  }

 private:
  // Ok: pass the request on. Otherwise answer it with that error.
  using Resume = absl::AnyInvocable<void(const Status&)>;
  using Request = void (Replica::*)(std::string_view, env::Time, ProposeDone);
  struct Held {
    Held(env::Executor& executor, Resume then) : resume(std::move(then)), timeout(executor) {}
    Resume resume;
    env::Timer timeout;
  };

  // A replica that does not work refuses all requests itself.
  bool IsOpen() const { return versions_.served() || !replica_.health().ok(); }
  // Later requests must not overtake those that wait.
  bool Passes() const { return held_.empty() && IsOpen(); }
  void PassLater(Request request, std::string_view bytes, env::Time deadline, ProposeDone done);
  void Hold(size_t bytes, env::Time deadline, Resume resume);
  void Release();

  env::Executor& executor_;
  Replica& replica_;
  const version::Versions& versions_;
  std::list<Held> held_;
  size_t held_bytes_ = 0;
  env::Timer release_{executor_};
};

}  // namespace cairn::member
