#include "src/cluster/member/groups/older_peers.h"

#include <optional>

#include "src/cluster/member/group_member.h"

namespace cairn::member {

void OlderPeers::OnConnected(NodeId peer, version::Version highest) {
  const uint64_t connection = peers_[peer].connection + 1;
  peers_[peer] = {.connection = connection, .highest = highest};
  parts_.executor.Post([this, peer, connection] { Check(peer, connection); });
}

bool OlderPeers::MaySendTo(NodeId peer) const {
  const Peer& known = peers_.at(peer);
  return known.passed && parts_.first() != nullptr && !IsTooOld(known);
}

void OlderPeers::Check(NodeId peer, uint64_t connection) {
  constexpr env::Duration kInterval = env::milliseconds(500), kPatience = env::seconds(5);
  if (!Waits(peer, connection)) return;
  const env::Time now = parts_.executor.Now();
  // A group that closes may never answer.
  parts_.executor.Schedule(now + kInterval, [this, peer, connection] { Check(peer, connection); });
  GroupMember* const first = parts_.first();
  if (first == nullptr) return;
  first->replica().ReadIndex(now + kPatience, [this, first, peer, connection](const Status& read) {
    if (!read.ok() || !Waits(peer, connection)) return;
    const std::optional<version::Range> published = first->versions().Of(peer);
    if (published && published->highest > peers_.at(peer).highest) return;
    peers_.at(peer).passed = true;
    parts_.executor.Post([this, peer] { parts_.on_passed(peer); });
  });
}

bool OlderPeers::Waits(NodeId peer, uint64_t connection) const {
  const Peer& known = peers_.at(peer);
  return known.connection == connection && !known.passed && !IsTooOld(known);
}

bool OlderPeers::IsTooOld(const Peer& peer) const {
  const GroupMember* const first = parts_.first();
  return first != nullptr && first->versions().agreed() > peer.highest;
}

}  // namespace cairn::member
