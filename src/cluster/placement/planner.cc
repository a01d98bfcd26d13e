#include "src/cluster/placement/planner.h"

#include <algorithm>
#include <set>
#include <string>
#include <tuple>
#include <utility>

#include "src/base/quoted.h"

namespace cairn::placement {
namespace {

bool KeepsMajority(const StoreRecord& store, const std::function<bool(NodeId)>& is_out) {
  auto out = static_cast<size_t>(std::ranges::count_if(store.holders, is_out));
  if (store.wanted.witness != kNobody && is_out(store.wanted.witness)) out += 1;
  return 2 * out < (store.moving() ? store.least_voters : store.wanted.voters());
}

Status NeededBy(const StoreRecord& store, const std::string& what_to_do) {
  return {StatusCode::kFailedPrecondition, "cairn: the store " + Quoted(store.name) +
                                               " needs this member for its majority; " +
                                               what_to_do};
}

}  // namespace

Planner::Planner(const StoreMap& map, const membership::Cluster& cluster,
                 const version::Versions& versions, const std::function<bool(NodeId)>& reachable,
                 Random& random, const ZoneOf& zone_of) {
  for (const membership::Member& member : cluster.Members()) {
    if (member.is_learner || member.joining) continue;
    if (member.is_witness) {
      witness_ = member.id;
      continue;
    }
    const auto copies = std::ranges::count_if(
        map.all(), [&](const auto& store) { return store.second.wanted.Has(member.id); });
    // A witness speaks no older version, and publishes its name only after it is marked.
    const auto speaks = versions.Of(member.id);
    const bool known = versions.HasPublished(member.id) &&
                       (speaks->lowest < version::kManyGroups || !member.name.empty());
    candidates_.push_back({member.id, known, reachable(member.id), static_cast<size_t>(copies),
                           random.Next(), zone_of ? zone_of(member.id) : ""});
  }
}

Placement Planner::Choose(uint32_t copies, const std::vector<NodeId>& present) {
  const auto is_new = [&](const Candidate& c) { return std::ranges::count(present, c.id) == 0; };
  std::multiset<std::string_view> zones;
  const auto rank = [&](const Candidate& c) {
    return std::tuple(is_new(c), !c.reachable, zones.count(c.zone), c.copies, c.lot);
  };
  std::vector<NodeId> members;
  for (auto next = candidates_.begin(); next != candidates_.end(); ++next) {
    if (copies != kEverywhere && members.size() == copies) break;
    std::iter_swap(next, std::ranges::min_element(next, candidates_.end(), {}, rank));
    if (is_new(*next) && !next->known) continue;
    if (is_new(*next)) next->copies += 1;
    if (!next->zone.empty()) zones.insert(next->zone);
    members.push_back(next->id);
  }
  return Exactly(std::move(members));
}

Placement Planner::Exactly(std::vector<NodeId> members) const {
  std::ranges::sort(members);
  members.erase(std::unique(members.begin(), members.end()), members.end());
  Placement placement{std::move(members)};
  if (placement.members.size() % 2 == 0 && !placement.Has(witness_)) placement.witness = witness_;
  return placement;
}

Status CheckStoresSurvive(const StoreMap& map, const membership::Cluster& cluster, NodeId removed,
                          const std::function<bool(NodeId)>& reachable) {
  const auto is_gone = [&](NodeId id) { return id == removed || cluster.Removed(id); };
  const auto is_gone_or_down = [&](NodeId id) { return is_gone(id) || !reachable(id); };
  for (const auto& [group, store] : map.all()) {
    if (!store.IsHolder(removed) && store.wanted.witness != removed) continue;
    if (!KeepsMajority(store, is_gone)) {
      return NeededBy(store, store.moving() && !store.wanted.Has(removed)
                                 ? "wait until its move has ended"
                                 : "move it away first (cairn store move), or remove it");
    }
    // A store already does without a member that is down.
    if (reachable(removed) && !KeepsMajority(store, is_gone_or_down)) {
      return NeededBy(store, "first start or remove its members that are down");
    }
  }
  return OkStatus();
}

}  // namespace cairn::placement
