// Session: a replica with its log, state and connections, from opening the files until it ends. A
// node that installs a snapshot begins a new session. So that takes the same path as a restart.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/library/node/inquiry.h"
#include "src/library/node/members.h"
#include "src/library/node/other_groups.h"
#include "src/library/node/own_id.h"
#include "src/library/node/snapshot_transfer.h"

namespace cairn::node {

class Session final : private transport::Receiver {
 public:
  // How the node goes on after the replica has ended: with a new session, and perhaps a snapshot.
  struct Sequel {
    std::string incoming;  // for Directory::Install; empty: none
    SnapshotFile file;
  };

  // `on_change` runs when leader, role or roster have changed, or the replica has ended. It must
  // not destroy the session.
  Session(env::Env env, const Settings& settings, const Directory& directory, UserState& user,
          Identity identity, std::function<void()> on_change);
  // `first`: the identity is not on the disk yet.
  Status Open(bool first);
  // Once a heartbeat.
  void Tick();

  replica::Replica& replica() const { return *replica_; }
  Machine& machine() { return *machine_; }
  const Identity& identity() const { return identity_; }
  // nullopt: the node stops.
  const std::optional<Sequel>& sequel() const { return sequel_; }
  NodeInfo Info() const;
  // A misplaced node must take no calls: their answers would come from the wrong group.
  bool misplaced() const { return !other_groups_.Misplaced().empty(); }
  // Why calls find no majority, as far as this node knows.
  std::string Obstacles() const;
  // Not Ok: a member might take a client's envelope for a command. Ask again after a tick.
  Status AllowsClients() const;

 private:
  Status OpenLog(bool first);
  Status OpenMachine();
  Status OpenOwnId();
  Status Listen();
  Status OpenReplica();
  replica::Options ReplicaOptions();
  Status MaybeAdoptOwnId();
  void Inquire();
  std::string Losses() const;
  bool IsConnected(NodeId peer) const;
  void NoteRejoining(bool rejoining);
  void EndFor(Sequel sequel);
  void EndAsRemoved();
  void OnReplicaChanged();

  void OnFrame(NodeId from, uint8_t kind, SharedBytes payload) override {
    replica_->OnFrame(from, kind, std::move(payload));
  }
  void OnPeerConnected(NodeId peer) override {
    other_groups_.OnConnected(peer);
    replica_->OnPeerConnected(peer);
  }
  void OnPeerDisconnected(NodeId peer, const Status& why) override {
    replica_->OnPeerDisconnected(peer, why);
  }
  Stranger OnStranger(NodeId node, const std::vector<std::string>& urls) override {
    return members_->OnStranger(node, urls);
  }
  void OnRemovedBy(NodeId /*peer*/) override { EndAsRemoved(); }
  bool WasRemoved(NodeId node) const override { return machine_->roster().removed.contains(node); }
  void OnAnnounced(NodeId node, const std::vector<std::string>& urls) override {
    members_->OnAnnounced(node, urls);
  }
  void OnSought(ClusterId cluster, NodeId node, const std::vector<std::string>& urls) override;

  const env::Env env_;
  const Settings& settings_;
  const Directory& directory_;
  UserState& user_;
  Identity identity_;
  const std::function<void()> on_change_;
  bool lacked_entries_ = false;  // when the log was opened
  std::optional<Sequel> sequel_;
  std::optional<OwnId> own_id_;  // while the group has the shared id
  OtherGroups other_groups_;
  // It runs while there is no leader.
  Inquiry inquiry_;
  int ticks_without_leader_ = 0;

  // Each uses those above it.
  std::unique_ptr<wal::Wal> wal_;
  std::optional<Machine> machine_;
  std::unique_ptr<transport::Transport> transport_;
  std::unique_ptr<replica::Replica> replica_;
  std::optional<Members> members_;
  std::optional<SnapshotTransfer> transfer_;
};

}  // namespace cairn::node
