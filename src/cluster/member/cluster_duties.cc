#include "src/cluster/member/cluster_duties.h"

#include <utility>

#include "src/cluster/member/host_loop.h"
#include "src/cluster/placement/map_records.h"
#include "src/cluster/placement/planner.h"

namespace cairn::member {
namespace {

leader::LeaderMembersOptions RulesForMembers(HostLoop& host, const GroupState& state,
                                             const GroupOptions& options) {
  const auto may_remove = [&host, &state](NodeId member) {
    return placement::CheckStoresSurvive(placement::MapRecords(*state.store).Read(), state.cluster,
                                         member,
                                         [&host](NodeId other) { return host.Reaches(other); });
  };
  return {.strict_reconfig_check = options.membership.strict_reconfig_check,
          .healthy_after = options.membership.healthy_after,
          .max_learners = options.membership.max_learners,
          .interval = options.replica.heartbeat_interval,
          .undo_after = options.replica.election_timeout / 2,
          .may_remove = may_remove};
}

}  // namespace

ClusterDuties::ClusterDuties(HostLoop& host, env::Executor& executor, replica::Replica& replica,
                             const GroupState& state, const GroupOptions& options,
                             std::function<bool()> rejoining)
    : versions_(
          executor, host.board(), replica, state.versions, state.cluster, host.self(),
          options.replica.election_timeout,
          [&host, rejoins = std::move(rejoining)] {
            return !rejoins() && !host.catalog().doubtful;
          },
          [&host](NodeId other) { return host.Reaches(other); }),
      members_(executor, replica, state.cluster, host.self(),
               std::bind_front(&HostLoop::ConnectedSince, &host),
               RulesForMembers(host, state, options)) {}

}  // namespace cairn::member
