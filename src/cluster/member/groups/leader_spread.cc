#include "src/cluster/member/groups/leader_spread.h"

#include <algorithm>
#include <utility>

#include "src/cluster/background/report.h"
#include "src/cluster/member/groups/group_frames.h"
#include "src/cluster/member/store_handle.h"

namespace cairn::member {
namespace {

// Times are in election timeouts.
constexpr int kSteadyAfter = 5;      // a member that has just connected may be about to fail again
constexpr int kRestAfterGiving = 2;  // until the reports show the result
constexpr int kRestAfterFailure = 30;
constexpr size_t kHandOversAtOnce = 64;

}  // namespace

LeaderSpread::Survey LeaderSpread::SurveyOf(HostView& loop) {
  Survey survey;
  for (StoreCopy* group : loop.OpenGroups()) {
    const placement::StoreRecord& record = group->record();
    survey.whole = survey.whole && group->damage().ok();
    survey.peers.insert(record.holders.begin(), record.holders.end());
    if (record.group == kFirstGroup || group->replica().leader() != loop.self()) continue;
    Led& led = survey.led.emplace_back(Led{record.group, group->replica().term(), {}});
    // With the alarm, the operator chooses the leader, because new replicas get their data from it.
    if (record.moving() || group->alarms().IsRaised(alarm::Type::kCorrupt)) continue;
    for (const raft::PeerStatus& peer : group->replica().status().peers) {
      if (record.wanted.Has(peer.id) && peer.recent_active && peer.caught_up)
        led.able.push_back(peer.id);
    }
  }
  return survey;
}

env::Future<LeaderSpread::Survey> LeaderSpread::SurveyAll() {
  env::Future<Survey> whole;
  const auto join = [set = whole.Setter()](std::vector<std::optional<Survey>> parts) {
    Survey all;
    for (std::optional<Survey>& part : parts) {
      all.whole = all.whole && part && part->whole;
      if (!part) continue;
      all.led.insert(all.led.end(), part->led.begin(), part->led.end());
      all.peers.merge(part->peers);
    }
    set(std::move(all));
  };
  host_.AskAll<Survey>(host_.executor().Now() + settings_.election_timeout / 2, SurveyOf, join);
  return whole;
}

void LeaderSpread::Transfer(GroupId group, NodeId to, env::Reply<Status> done) {
  StoreHandle(host_, group)
      .Post<env::Nothing>(
          host_.executor().Now() + kRestAfterFailure * settings_.election_timeout,
          [to](StoreCopy& copy, const StoreHandle::Done<env::Nothing>& back) {
            copy.replica().TransferLeadership(
                to, [back](const Status& s) { back(s.ok() ? Result(env::Nothing()) : s); });
          },
          [then = std::move(done)](const Result<env::Nothing>& outcome) {
            then(outcome.status());
          });
}

env::Routine<Status> LeaderSpread::Pass() {
  const env::Future<Survey> surveying = SurveyAll();
  Survey own = co_await surveying;
  if (stopping_) co_return OkStatus();
  // A report asks for more. A member keeps silent if its operator prefers other leaders, or if it has
  // a copy that follows well but could not lead.
  own.peers.erase(host_.self());
  if (!own.whole || settings_.election_delay > env::Duration(0)) own.peers.clear();
  for (const NodeId peer : own.peers)
    SendNumbers(host_.sender(), peer, kLeadsFrame, {own.led.size()});
  const env::Time now = host_.executor().Now();
  std::erase_if(reports_, [&](const auto& report) {
    const auto since = host_.ConnectedSince(report.first);
    return report.second + 2 > own.led.size() || !since ||
           now - *since < kSteadyAfter * settings_.election_timeout;
  });
  if (!reports_.empty() && now >= rest_until_) Give(std::move(own.led));
  reports_.clear();
  co_return OkStatus();
}

void LeaderSpread::Give(std::vector<Led> led) {
  // Clients notice a hand-over, so the stores that have had the fewest leaders go first.
  std::ranges::sort(led, {},
                    [](const Led& one) { return std::pair(one.term.value, one.group.value); });
  const auto rest = [this](int timeouts) {
    rest_until_ = host_.executor().Now() + timeouts * settings_.election_timeout;
  };
  size_t given = 0;
  for (const Led& store : led) {
    auto best = reports_.end();
    for (const NodeId peer : store.able) {
      const auto report = reports_.find(peer);
      if (report == reports_.end()) continue;
      if (best == reports_.end() || report->second < best->second) best = report;
    }
    if (best == reports_.end() || best->second + 2 > led.size() - given) continue;
    best->second += 2;  // another member may give it one at the same time
    rest(kRestAfterGiving);
    Transfer(store.group, best->first, [rest](const Status& outcome) {
      background::LogFailure("spread leaders")(outcome);
      if (!outcome.ok()) rest(kRestAfterFailure);
    });
    if (++given == kHandOversAtOnce) return;
  }
}

void LeaderSpread::HandOverAll(env::Task done) {
  stopping_.emplace(TransferAll()).Start([this, then = std::move(done)]() mutable {
    host_.executor().Post(std::move(then));
  });
}

env::Routine<> LeaderSpread::TransferAll() {
  const env::Future<Survey> surveying = SurveyAll();
  const Survey own = co_await surveying;
  std::vector<env::Future<Status>> transfers;
  for (const Led& store : own.led)
    Transfer(store.group, kNobody, transfers.emplace_back().Setter());
  for (size_t i = 0; i < transfers.size(); ++i) {
    const env::Future<Status>& transfer = transfers[i];
    const Status outcome = co_await transfer;
    // Nothing is wrong if the store has no other voter, or has another leader by now.
    if (outcome.reason() == Reason::kBadTransferee || outcome.reason() == Reason::kNotLeader)
      continue;
    const placement::StoreRecord* const store = host_.stores().Find(own.led[i].group);
    if (store != nullptr) background::LogFailure("hand a store over", store->name)(outcome);
  }
}

}  // namespace cairn::member
