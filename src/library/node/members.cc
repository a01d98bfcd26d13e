#include "src/library/node/members.h"

#include <algorithm>

#include "src/base/log.h"
#include "src/raft/conf_change/conf_change.h"

namespace cairn::node {
namespace {

using raft::ConfChangeKind;
using raft::conf_change::kMaxMembers;

// Less than an election timeout, after which a leader without a majority steps down.
constexpr int kTicksUntilUndo = 5;

Status Impossible(NodeId node, const std::string& why) {
  return {StatusCode::kAborted, NameOf(node) + " " + why};
}

std::vector<raft::ConfChange> ConfChangesOf(const Change& change) {
  switch (change.kind) {
    case Change::Kind::kPromote:
      return {{ConfChangeKind::kAddVoter, change.node}};
    case Change::Kind::kAddLearner:
      return {{ConfChangeKind::kAddLearner, change.node}};
    case Change::Kind::kRemove:
      return {{ConfChangeKind::kRemove, change.node}};
    case Change::Kind::kMove:
      break;
  }
  return {};
}

}  // namespace

// ---- Connections ----

const std::string& Members::AddressOf(NodeId member) const {
  const auto listed = settings_.members.find(member.value);
  const bool overridden = listed != settings_.members.end() && !roster_.moved.contains(member);
  return overridden ? listed->second : roster_.addresses.at(member);
}

Addresses Members::peers() const {
  Addresses peers;
  for (const auto& [id, route] : routes_) peers[id] = route.front().text;
  return peers;
}

Members::Routes Members::WantedRoutes() const {
  Routes routes;
  const auto add = [&](NodeId id, const std::string& address) {
    std::vector<env::Address>& route = routes[id];
    if (std::ranges::count(route, address, &env::Address::text) == 0) route.push_back({address});
  };
  if (trusts_directory_) {
    for (const auto& [id, address] : roster_.addresses) add(id, AddressOf(id));
    for (const replica::UnappliedConf& conf : replica_.UnappliedConfs()) {
      const auto change = Change::Decode(conf.command.view());
      if (!change || change->address.empty()) continue;
      if (routes.contains(change->node) || settings_.members.contains(change->node.value)) continue;
      add(change->node, change->address);
    }
  }
  for (const auto& [id, address] : settings_.members) add(NodeId(id), address);
  // With a shared id, a node of another group could lead this one away from the true member.
  const bool own_id = charter_.has_own_id();
  for (const auto& [id, address] : announced_) {
    if (own_id || !routes.contains(id)) add(id, address);
  }
  return routes;
}

void Members::Connect() {
  for (const auto& [id, route] : WantedRoutes()) {
    if (id == settings_.self() || roster_.removed.contains(id) || routes_[id] == route) continue;
    routes_[id] = route;
    transport_.AddPeer(id, route);
  }
  for (const NodeId id : roster_.removed) {
    if (!routes_.contains(id)) continue;
    // A leader still sends a removed member the entry that says so.
    if (std::ranges::count(replica_.status().peers, id, &raft::PeerStatus::id) > 0) continue;
    routes_.erase(id);
    announced_.erase(id);
    transport_.RemovePeer(id);
  }
}

// It may be a leader that was added while this node was away.
transport::Receiver::Stranger Members::OnStranger(NodeId node,
                                                  const std::vector<std::string>& urls) {
  using Stranger = transport::Receiver::Stranger;
  if (roster_.removed.contains(node)) return Stranger::kRemoved;
  if (urls.empty() || routes_.size() >= 2 * kMaxMembers) return Stranger::kUnknown;
  OnAnnounced(node, urls);
  return Stranger::kAdded;
}

void Members::OnAnnounced(NodeId node, const std::vector<std::string>& urls) {
  if (urls.empty()) return;
  announced_[node] = urls.front();
  Connect();
}

// ---- Changes ----

Result<std::vector<raft::ConfChange>> Members::Judge(std::string_view command) const {
  const auto change = Change::Decode(command);
  if (!change) return Status(StatusCode::kAborted, "the leader does not understand this change");
  if (Status s = CheckPossible(*change); !s.ok()) return s;
  const std::vector<raft::ConfChange> changes = ConfChangesOf(*change);
  for (const raft::ConfChange& each : changes) {
    if (Status s = CheckMajority(each); !s.ok()) return s;
  }
  return changes;
}

Status Members::CheckPossible(const Change& change) const {
  const NodeId node = change.node;
  if (roster_.removed.contains(node)) {
    return Impossible(node, "was removed, and its id cannot be used again");
  }
  if (change.kind == Change::Kind::kAddLearner) {
    if (roster_.addresses.contains(node)) return Impossible(node, "is a member already");
    if (roster_.addresses.size() >= kMaxMembers) return Impossible(node, "finds the group full");
    return CheckAddressIsFree(change);
  }
  if (!roster_.addresses.contains(node)) return Impossible(node, "is not a member");
  if (change.kind == Change::Kind::kMove) return CheckAddressIsFree(change);
  if (change.kind == Change::Kind::kPromote && roster_.IsVoter(node)) {
    return Impossible(node, "is a voter already");
  }
  if (roster_.conf.voters == std::vector{node}) return Impossible(node, "is the last voter");
  return OkStatus();
}

Status Members::CheckAddressIsFree(const Change& change) const {
  for (const auto& [id, recorded] : roster_.addresses) {
    if (id == change.node || AddressOf(id) != change.address) continue;
    return Impossible(id,
                      "has this address: remove it first, or call ChangeAddress if it has moved");
  }
  return OkStatus();
}

// A change is in force before it is committed. Without a majority under it, the group would stop.
Status Members::CheckMajority(raft::ConfChange change) const {
  std::vector<NodeId> voters = roster_.conf.voters;
  if (change.kind == ConfChangeKind::kAddVoter) voters.push_back(change.node);
  if (change.kind == ConfChangeKind::kRemove) std::erase(voters, change.node);
  if (voters == roster_.conf.voters) return OkStatus();
  const std::vector<transport::PeerStats> links = transport_.stats();
  const raft::NodeStatus status = replica_.status();
  size_t fit = 0;
  for (const raft::PeerStatus& peer : status.peers) {
    const auto link = std::ranges::find(links, peer.id, &transport::PeerStats::peer);
    const bool connected = peer.id == status.id || (link != links.end() && link->connected);
    if (connected && peer.recent_active && peer.caught_up)
      fit += std::ranges::count(voters, peer.id);
  }
  if (fit > voters.size() / 2) return OkStatus();
  return {StatusCode::kFailedPrecondition,
          "after this change only " + std::to_string(fit) + " of " + std::to_string(voters.size()) +
              " voters would be running and up to date, which is no majority"};
}

void Members::Tick(bool misplaced) {
  if (!trusts_directory_ && !misplaced) {
    trusts_directory_ =
        replica_.leader() != kNobody || ++ticks_ * settings_.heartbeat() > kTimeToBeCalled;
  }
  Connect();
  UndoIfStuck();
}

void Members::UndoIfStuck() {
  const raft::NodeStatus status = replica_.status();
  const bool moved = std::exchange(commit_, status.commit_index) != status.commit_index;
  const bool stuck = status.role == raft::Role::kLeader && !status.conf_committed && !moved;
  stuck_ticks_ = stuck ? stuck_ticks_ + 1 : 0;
  if (stuck_ticks_ < kTicksUntilUndo) return;
  const std::vector<replica::UnappliedConf> confs = replica_.UnappliedConfs();
  if (confs.empty() || confs.back().index != status.conf_index) return;
  const auto change = Change::Decode(confs.back().command.view());
  if (!change) return;
  // Only these make a majority harder to reach. Neither they nor their undoing retire an id.
  const bool undoable =
      change->kind == Change::Kind::kPromote || raft::conf_change::IsJoint(status.conf);
  if (undoable && replica_.UndoConfChange({}).ok()) {
    log::Warn("a membership change cannot be committed and is undone", {{"member", change->node}});
  }
}

}  // namespace cairn::node
