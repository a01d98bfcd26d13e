#include "src/program/server/stranded_copies.h"

#include <algorithm>
#include <set>
#include <vector>

#include "src/cluster/member/store_copy.h"
#include "src/net/transport/transport.h"
#include "src/replication/replica/replica.h"

namespace cairn::server {
namespace {

constexpr env::Duration kStrandedPoll = env::milliseconds(20);

void EndStranded(member::HostView& loop) {
  std::set<NodeId> reached = {loop.self()};
  for (const transport::PeerStats& peer : loop.peer_stats()) {
    if (peer.connected) reached.insert(peer.peer);
  }
  const auto is_reached = [&](NodeId id) { return reached.contains(id); };
  for (member::StoreCopy* const copy : loop.OpenGroups()) {
    replica::Replica& replica = copy->replica();
    // Another leader may reach members that this one does not.
    const NodeId leader = replica.leader();
    if (!replica.stopped().ok() || (leader != loop.self() && is_reached(leader))) continue;
    const std::vector<NodeId> voters = replica.status().conf.voters;
    if (2 * std::ranges::count_if(voters, is_reached) > std::ssize(voters)) continue;
    replica.End({StatusCode::kUnavailable, "this member stops, and reaches no majority"});
  }
}

}  // namespace

StrandedCopies::StrandedCopies(member::HostView& host) : timer_(host.executor()) {
  timer_.Every(kStrandedPoll, [&host] {
    for (member::HostView* const loop : host.views())
      loop->executor().Post([loop] { EndStranded(*loop); });
  });
}

}  // namespace cairn::server
