#include "src/cluster/member/groups/controller.h"

#include "src/base/log.h"
#include "src/cluster/background/proposal.h"
#include "src/cluster/placement/planner.h"

namespace cairn::member {
namespace {

// A cluster that has just lost a member must not drown in snapshots.
constexpr size_t kMovesAtOnce = 16;
// In election timeouts. A move that takes longer may be stuck, and no longer holds up others.
constexpr int kMoveTimeout = 60;

}  // namespace

bool Controller::Leads() const {
  GroupMember* first = map_.first();
  // Before it has applied an entry of its term, its list of members may be old.
  return first != nullptr && first->replica().leader() == host_.self() &&
         first->store().applied().term == first->replica().term();
}

env::Routine<Status> Controller::Pass(background::Job& job) {
  const std::vector<env::Future<Status>> proposals = ProposeMoves();
  for (const env::Future<Status>& proposal : proposals) {
    const Status applied = co_await proposal;
    job.Note(applied);
  }
  job.PauseFor({});  // a store that lacks a copy must not wait for a backoff
  co_return OkStatus();
}

std::vector<env::Future<Status>> Controller::ProposeMoves() {
  GroupMember* first = map_.first();
  const placement::StoreMap& map = map_.map();
  const env::Time now = host_.executor().Now();
  const env::Duration election_timeout = first->election_timeout();
  std::vector<env::Future<Status>> proposals;
  std::erase_if(begun_, [&](const auto& move) {
    const placement::StoreRecord* store = map.Find(move.first);
    return store == nullptr || !store->moving() ||
           now - move.second > kMoveTimeout * election_timeout;
  });
  placement::Planner planner(
      map, first->cluster(), first->versions(), [this](NodeId id) { return host_.Reaches(id); },
      host_.executor().random(), map_.zone_of());
  for (const auto& [group, store] : map.all()) {
    if (begun_.size() >= kMovesAtOnce && !begun_.contains(group)) continue;
    const placement::Placement wanted = planner.Choose(store.copies, store.wanted.members);
    if (wanted == store.wanted || wanted.members.empty()) continue;
    log::Info("a store is moved because the members have changed", {{"store", store.name}});
    begun_[group] = now;
    map_.Propose(placement::Move{group, store.generation, wanted, store.copies},
                 now + 5 * election_timeout, background::StatusSetter(proposals.emplace_back()));
  }
  return proposals;
}

}  // namespace cairn::member
