#include "src/cluster/member/groups/leader_spread.h"

#include <algorithm>
#include <memory>
#include <set>
#include <utility>

#include "src/cluster/member/groups/group_frames.h"
#include "src/store/alarm/alarms.h"

namespace cairn::member {
namespace {

// Times are in election timeouts.
constexpr int kSteadyAfter = 5;      // a member that has just connected may be about to fail again
constexpr int kRestAfterGiving = 2;  // until the reports show the result
constexpr int kRestAfterFailure = 30;
constexpr size_t kHandOversAtOnce = 64;

}  // namespace

std::vector<GroupMember*> LeaderSpread::Led() const {
  std::vector<GroupMember*> led = groups_.OpenGroups();
  std::erase_if(led, [this](GroupMember* group) {
    return group->id() == kFirstGroup || group->replica().leader() != host_.options.self;
  });
  return led;
}

void LeaderSpread::Look() {
  if (stopping_) return;
  const std::vector<GroupMember*> led = Led();
  Report(led.size());
  const env::Time now = host_.env.executor.Now();
  std::erase_if(reports_, [&](const auto& report) {
    const auto since = host_.connected_since(report.first);
    return report.second + 2 > led.size() || !since ||
           now - *since < kSteadyAfter * settings_.election_timeout;
  });
  if (!reports_.empty() && now >= rest_until_) Give(led);
  reports_.clear();
}

// A report asks for more. A member keeps silent if its operator prefers other leaders, or if it has
// a copy that follows well but could not lead.
void LeaderSpread::Report(size_t leads) {
  if (settings_.election_delay > env::Duration(0)) return;
  std::set<NodeId> peers;
  for (const GroupMember* group : groups_.OpenGroups()) {
    if (!group->damage().ok()) return;
    peers.insert(group->record().holders.begin(), group->record().holders.end());
  }
  peers.erase(host_.options.self);
  for (const NodeId peer : peers) SendNumbers(sender_, peer, kLeadsFrame, {leads});
}

void LeaderSpread::Give(std::vector<GroupMember*> led) {
  // Clients notice a hand-over, so the stores that have had the fewest leaders go first.
  std::ranges::sort(led, {}, [](GroupMember* group) {
    return std::pair(group->replica().term().value, group->id().value);
  });
  const auto rest = [this](int timeouts) {
    rest_until_ = host_.env.executor.Now() + timeouts * settings_.election_timeout;
  };
  size_t given = 0;
  for (GroupMember* group : led) {
    if (group->record().moving()) continue;
    // The operator chooses the leader then, because new replicas get their data from it.
    if (group->alarms().IsRaised(alarm::Type::kCorrupt)) continue;
    auto best = reports_.end();
    for (const raft::PeerStatus& peer : group->replica().status().peers) {
      const auto report = reports_.find(peer.id);
      if (report == reports_.end() || !group->record().wanted.Has(peer.id)) continue;
      if (!peer.recent_active || !peer.caught_up) continue;
      if (best == reports_.end() || report->second < best->second) best = report;
    }
    if (best == reports_.end() || best->second + 2 > led.size() - given) continue;
    best->second += 2;  // another member may give it one at the same time
    rest(kRestAfterGiving);
    group->replica().TransferLeadership(best->first, [rest](const Status& outcome) {
      if (!outcome.ok()) rest(kRestAfterFailure);
    });
    if (++given == kHandOversAtOnce) return;
  }
}

void LeaderSpread::HandOverAll(env::Task done) {
  stopping_ = true;
  const std::vector<GroupMember*> led = Led();
  const auto waiting = std::make_shared<std::pair<size_t, env::Task>>(led.size(), std::move(done));
  if (led.empty()) return host_.env.executor.Post(std::move(waiting->second));
  for (GroupMember* group : led) {
    group->replica().TransferLeadership(kNobody, [this, waiting](const Status&) {
      if (--waiting->first == 0) host_.env.executor.Post(std::move(waiting->second));
    });
  }
}

}  // namespace cairn::member
