#include "src/node/members.h"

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

}  // namespace

void Members::Connect() {
  // The first address for an id counts.
  Addresses wanted = settings_.listed();
  wanted.insert(roster_.addresses.begin(), roster_.addresses.end());
  for (const replica::UnappliedConf& conf : replica_.UnappliedConfs()) {
    const auto change = Change::Decode(conf.command.view());
    if (change && !change->address.empty()) wanted.emplace(change->what.node, change->address);
  }
  for (const auto& [id, address] : wanted) {
    if (id == settings_.self() || roster_.removed.contains(id) || peers_[id] == address) continue;
    peers_[id] = address;
    transport_.AddPeer(id, {{address}});
  }
  for (const NodeId id : roster_.removed) {
    if (!peers_.contains(id)) continue;
    // A leader still sends a removed member the entry that says so.
    if (std::ranges::count(replica_.status().peers, id, &raft::PeerStatus::id) > 0) continue;
    peers_.erase(id);
    transport_.RemovePeer(id);
  }
}

// It may be a leader that was added while this node was away.
transport::Receiver::Stranger Members::OnStranger(NodeId node,
                                                  const std::vector<std::string>& urls) {
  using Stranger = transport::Receiver::Stranger;
  if (roster_.removed.contains(node)) return Stranger::kRemoved;
  if (urls.empty() || peers_.size() >= 2 * kMaxMembers) return Stranger::kUnknown;
  peers_[node] = urls.front();
  transport_.AddPeer(node, {{urls.front()}});
  return Stranger::kAdded;
}

Result<std::vector<raft::ConfChange>> Members::Judge(std::string_view command) const {
  const auto change = Change::Decode(command);
  if (!change) return Status(StatusCode::kAborted, "the leader does not understand this change");
  if (Status s = CheckPossible(*change); !s.ok()) return s;
  if (Status s = CheckMajority(change->what); !s.ok()) return s;
  return std::vector{change->what};
}

Status Members::CheckPossible(const Change& change) const {
  const NodeId node = change.what.node;
  if (roster_.removed.contains(node)) {
    return Impossible(node, "was removed, and its id cannot be used again");
  }
  if (change.what.kind == ConfChangeKind::kAddLearner) {
    if (roster_.addresses.contains(node)) return Impossible(node, "is a member already");
    if (roster_.addresses.size() >= kMaxMembers) return Impossible(node, "finds the group full");
    for (const auto& [id, address] : roster_.addresses) {
      if (address == change.address) return Impossible(id, "has this address: remove it first");
    }
    return OkStatus();
  }
  if (!roster_.addresses.contains(node)) return Impossible(node, "is not a member");
  if (change.what.kind == ConfChangeKind::kAddVoter && roster_.IsVoter(node)) {
    return Impossible(node, "is a voter already");
  }
  if (roster_.conf.voters == std::vector{node}) return Impossible(node, "is the last voter");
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

void Members::Tick() {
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
      change->what.kind == ConfChangeKind::kAddVoter || raft::conf_change::IsJoint(status.conf);
  if (undoable && replica_.UndoConfChange({}).ok()) {
    log::Warn("a membership change cannot be committed and is undone",
              {{"member", change->what.node}});
  }
}

}  // namespace cairn::node
