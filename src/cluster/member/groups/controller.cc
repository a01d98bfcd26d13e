#include "src/cluster/member/groups/controller.h"

#include "src/base/log.h"
#include "src/cluster/member/group_member.h"
#include "src/cluster/placement/planner.h"

namespace cairn::member {
namespace {

// A cluster that has just lost a member must not drown in snapshots.
constexpr size_t kMovesAtOnce = 16;
// In election timeouts. A move that takes longer may be stuck, and no longer holds up others.
constexpr int kMovePatience = 60;

}  // namespace

void Controller::Look() {
  GroupMember* first = host_.map.first();
  if (proposing_ > 0 || first == nullptr || first->replica().leader() != host_.options.self) return;
  // Before that, its list of members may be old.
  if (first->store().applied().term != first->replica().term()) return;
  const placement::StoreMap& map = host_.map.map();
  const env::Time now = host_.env.executor.Now();
  std::erase_if(begun_, [&](const auto& move) {
    const placement::StoreRecord* store = map.Find(move.first);
    return store == nullptr || !store->moving() ||
           now - move.second > kMovePatience * election_timeout_;
  });
  placement::Planner planner(
      map, first->cluster(), first->versions(), [this](NodeId id) { return host_.Reaches(id); },
      host_.env.executor.random(), host_.map.zone_of());
  for (const auto& [group, store] : map.all()) {
    if (begun_.size() >= kMovesAtOnce && !begun_.contains(group)) continue;
    const placement::Placement wanted = planner.Choose(store.copies, store.wanted.members);
    if (wanted == store.wanted || wanted.members.empty()) continue;
    log::Info("a store is moved because the members have changed", {{"store", store.name}});
    begun_[group] = now;
    proposing_ += 1;
    host_.map.Propose(placement::Move{group, store.generation, wanted, store.copies},
                      now + 5 * election_timeout_, [this](const auto&) { proposing_ -= 1; });
  }
}

}  // namespace cairn::member
