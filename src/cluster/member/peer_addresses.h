// PeerAddresses: keeps the transport's peers equal to the cluster's members. These come from the state
// machine's records and from unapplied changes in the log: a new member must be reachable for its
// entry to be committed. PeerAddresses also decides about connections from unknown members.
//
// A member's recorded address may be wrong. The member may have moved, or this one has lost its
// state, or is joining and only knows the first members. So each member is also tried at the
// address that it announces itself, and before that at the one on the command line. This is safe
// because whoever answers must prove its id.
//
// Two members may move, each before it has learnt of the other's move. Neither can then announce
// itself to the other. So whoever reaches a moved member tells it where the others are.
//
// On the executor's thread.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "src/cluster/membership/cluster.h"
#include "src/env/env.h"
#include "src/net/transport/transport.h"
#include "src/replication/replica/replica.h"

namespace cairn::member {

class PeerAddresses {
 public:
  // All outlive it. `listed`: members on the command line, matched by name.
  PeerAddresses(env::Executor& executor, transport::Transport& transport, NodeId self,
                const std::vector<std::string>& self_urls, env::Duration interval,
                std::vector<membership::Member> listed);
  PeerAddresses(const PeerAddresses&) = delete;
  PeerAddresses& operator=(const PeerAddresses&) = delete;
  ~PeerAddresses();

  // Call it whenever the first group has opened. Its state may be older than before, or lost. Other
  // groups still need their connections, so the peers that it does not know stay as strangers.
  void Follow(replica::Replica& replica, const membership::Cluster& cluster);
  // The first group closes.
  void Unfollow();
  const std::vector<NodeId>& strangers() const { return strangers_; }

  // Updates the transport.
  void Refresh();

  // As transport::Receiver::OnStranger.
  transport::Receiver::Stranger OnStranger(NodeId node, const std::vector<std::string>& urls);
  void OnAnnounced(NodeId node, const std::vector<std::string>& urls);
  void OnConnected(NodeId node);
  // Takes a transport::kAddressesNotice.
  void OnHearsay(std::string_view payload);
  bool WasRemoved(NodeId node) const { return cluster_ != nullptr && cluster_->Removed(node); }
  const std::map<NodeId, std::vector<env::Address>>& peers() const { return peers_; }

 private:
  using Addresses = std::vector<env::Address>;
  std::map<NodeId, Addresses> Wanted() const;
  bool MayStay(NodeId id) const;

  env::Executor& executor_;
  replica::Replica* replica_ = nullptr;
  const membership::Cluster* cluster_ = nullptr;
  transport::Transport& transport_;
  const NodeId self_;
  const Addresses own_;
  const env::Duration interval_;
  env::TimerId timer_;                     // runs while a removed member is still connected
  std::map<NodeId, Addresses> peers_;      // as given to the transport
  std::vector<NodeId> strangers_;          // some of them: connected although unknown, oldest first
  std::map<NodeId, Addresses> announced_;  // the addresses that members announce
  std::map<NodeId, Addresses> hearsay_;    // where a third member reaches them
  const std::vector<membership::Member> listed_;
  env::TurnTask refresh_;
};

}  // namespace cairn::member
