#include "src/cluster/membership/next_id.h"

#include <algorithm>

namespace cairn::membership {
namespace {

// A member that was replaced more often is known only by its id until it starts.
constexpr int64_t kRecognisedGenerations = 1000;

NodeId IdOfGeneration(ClusterId cluster, std::string_view name,
                      const std::vector<std::string>& peer_urls, int64_t generation) {
  return MemberId(peer_urls, "," + std::to_string(cluster.value) + "," + std::string(name) + ",",
                  generation);
}

}  // namespace

NodeId NextId(const Cluster& cluster, std::string_view name,
              const std::vector<std::string>& peer_urls) {
  for (int64_t generation = 0;; ++generation) {
    const NodeId id = IdOfGeneration(cluster.id(), name, peer_urls, generation);
    if (!cluster.Removed(id) && !cluster.Find(id)) return id;
  }
}

bool WasAddedAs(ClusterId cluster, const Member& member, std::string_view name) {
  for (int64_t generation = 0; generation < kRecognisedGenerations; ++generation) {
    if (IdOfGeneration(cluster, name, member.peer_urls, generation) == member.id) return true;
  }
  return false;
}

// A member that was added later votes once it has caught up. Of two first members, both are needed
// to begin.
bool HasRun(const Member& member, std::span<const Member> first_members) {
  if (!member.name.empty()) return true;
  const bool first = std::ranges::count(first_members, member.id, &Member::id) > 0;
  return first ? first_members.size() <= 2 : !member.is_learner && !member.joining;
}

}  // namespace cairn::membership
