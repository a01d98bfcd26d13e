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
// On the main loop.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "src/cluster/member/first_group_status.h"
#include "src/cluster/member/member_options.h"
#include "src/env/timer.h"
#include "src/net/transport/transport.h"

namespace cairn::member {

class PeerAddresses {
 public:
  // All outlive it. `ask_again` has `first` renewed, and Refresh called.
  PeerAddresses(env::Executor& executor, transport::Transport& transport,
                const MemberOptions& options, const FirstGroupStatus& first,
                std::function<void()> ask_again);

  // Call it whenever the first group has opened. Its state may be older than before, or lost. Other
  // groups still need their connections, so the peers that it does not know stay as strangers.
  void KeepAllAsStrangers();
  const std::vector<NodeId>& strangers() const { return strangers_; }

  // Updates the transport.
  void Refresh();

  // As transport::Receiver::OnStranger.
  transport::Receiver::Stranger OnStranger(NodeId node, const std::vector<std::string>& urls);
  void OnAnnounced(NodeId node, const std::vector<std::string>& urls);
  void OnConnected(NodeId node);
  // Takes a transport::kAddressesNotice.
  void OnHearsay(std::string_view payload);
  const std::map<NodeId, std::vector<env::Address>>& peers() const { return peers_; }

 private:
  using Addresses = std::vector<env::Address>;
  std::map<NodeId, Addresses> Wanted() const;
  bool MayStay(NodeId id) const;

  const FirstGroupStatus& first_;
  const std::function<void()> ask_again_;
  transport::Transport& transport_;
  const NodeId self_;
  const Addresses own_;
  const env::Duration interval_;
  env::Timer timer_;                       // runs while a removed member is still connected
  std::map<NodeId, Addresses> peers_;      // as given to the transport
  std::vector<NodeId> strangers_;          // some of them: connected although unknown, oldest first
  std::map<NodeId, Addresses> announced_;  // the addresses that members announce
  std::map<NodeId, Addresses> hearsay_;    // where a third member reaches them
  const std::vector<membership::Member>& listed_;  // on the command line, matched by name
  env::TurnTask refresh_;
};

}  // namespace cairn::member
