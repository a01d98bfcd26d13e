#include "src/operations/sites/fence_keeper.h"

#include <algorithm>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include "src/cluster/background/proposal.h"
#include "src/cluster/member/store_handle.h"

namespace cairn::standby {
namespace {

constexpr env::Duration kFenceTimeout = env::seconds(2);
// A command for an earlier record may arrive late, also when the cluster takes writes again.
constexpr env::Duration kBetweenFenceRounds = env::seconds(5), kRoundsAfterFence = env::seconds(60);

}  // namespace

FenceKeeper::FenceKeeper(member::Host& host, background::Runner& runner)
    : host_(host),
      job_(runner, "fence the stores", "", std::bind_front(&FenceKeeper::Pass, this),
           [this] { return host_.Find(kFirstGroup) != nullptr && host_.identity() != 0; }) {
  for (member::HostView* const view : host.views()) watchers_.emplace_back(*this, *view);
}

apply::SiteRecord FenceKeeper::Site() {
  return apply::ReadSite(host_.group().store(), host_.identity());
}

void FenceKeeper::Watcher::OnOpened(member::StoreCopy& copy) {
  // A restored store may bring a fence along.
  const bool fenced = copy.alarms().IsRaised(alarm::Type::kFenced);
  env::Dispatch(view_.executor(), keeper_.host_.executor(),
                [&keeper = keeper_, id = copy.id(), fenced] {
                  keeper.open_.insert(id);
                  if (keeper.record_ != 0 || fenced) keeper.unchecked_.insert(id);
                });
}

void FenceKeeper::Watcher::OnClosing(member::StoreCopy& copy) {
  env::Dispatch(view_.executor(), keeper_.host_.executor(), [&keeper = keeper_, id = copy.id()] {
    keeper.open_.erase(id);
    keeper.unchecked_.erase(id);
  });
}

env::Future<Result<FenceKeeper::Seen>> FenceKeeper::See(GroupId group, env::Time deadline) {
  const auto reader = [deadline, self = host_.self()](member::StoreCopy& copy,
                                                      const member::StoreHandle::Done<Seen>& back) {
    copy.replica().ReadIndex(deadline, [&copy, back, self](const Status& fresh) {
      if (!fresh.ok()) return back(fresh);
      back(Seen{copy.alarms().Get(alarm::Type::kFenced), copy.replica().leader() == self});
    });
  };
  env::Future<Result<Seen>> seen;
  member::StoreHandle(host_, group).Post<Seen>(deadline, reader, seen.Setter());
  return seen;
}

// Returns whether the store has just the wanted fence. A new one comes before an old one goes.
bool FenceKeeper::Mend(GroupId group, const Seen& seen, NodeId wanted) {
  const alarm::Alarm fence{alarm::Type::kFenced, wanted};
  std::string command;
  for (const alarm::Alarm& raised : seen.fences) {
    if (raised != fence) command = alarm::DisarmCommand(raised);
  }
  const bool lacks = wanted != NodeId() && std::ranges::count(seen.fences, fence) == 0;
  if (lacks) command = alarm::RaiseCommand(fence);
  if (command.empty() || !seen.leads) return command.empty();
  // A shard gets a fence from its root, in the order of the revisions. But the root may never tell it
  // to drop one that a restore has brought along.
  const placement::StoreRecord* store = host_.stores().Find(group);
  if (lacks && store != nullptr && store->is_shard()) return false;
  const env::Time deadline = host_.executor().Now() + kFenceTimeout;
  const auto propose = [deadline, command](member::StoreCopy& copy,
                                           const member::StoreHandle::Done<std::string>& back) {
    member::GroupMember::Of(copy).ProposeDuty(command, deadline, back);
  };
  member::StoreHandle(host_, group)
      .Post<std::string>(deadline, propose, background::LogFailure("change a fence"));
  return false;
}

// It reads the stores before the record. So a fence that the record does not name is an old one, even
// if this member is behind. Failures are not reported, because the status shows their causes.
env::Routine<Status> FenceKeeper::Pass(background::Job&) {
  const apply::SiteRecord known = Site();
  const env::Time now = host_.executor().Now(), deadline = now + kFenceTimeout;
  if (known.role != apply::SiteRole::kActive) rounds_until_ = now + kRoundsAfterFence;
  const bool due = now < rounds_until_ && now >= next_round_;
  if (std::exchange(record_, known.number) != known.number || due) {
    unchecked_ = open_;
    next_round_ = now + kBetweenFenceRounds;
  }
  if (unchecked_.empty()) co_return OkStatus();
  std::map<GroupId, env::Future<Result<Seen>>> asked;
  for (const GroupId group : unchecked_) asked.emplace(group, See(group, deadline));
  std::map<GroupId, Seen> stores;
  for (const auto& question : asked) {
    const Result<Seen> seen = co_await question.second;
    if (seen.ok()) stores.emplace(question.first, *seen);
  }
  const env::Future<Result<Seen>> first = See(kFirstGroup, host_.executor().Now() + kFenceTimeout);
  const Result<Seen> fresh = co_await first;
  if (!fresh.ok() || host_.Find(kFirstGroup) == nullptr) co_return OkStatus();

  apply::SiteRecord site = Site();
  const std::set<uint64_t> recorded(site.done.begin(), site.done.end());
  for (const auto& [group, seen] : stores) {
    if (!Mend(group, seen, site.fence)) continue;
    if (site.role == apply::SiteRole::kHandingOver && !recorded.contains(group.value)) {
      site.done.push_back(group.value);
    } else {
      unchecked_.erase(group);
    }
  }
  if (site.done.size() == recorded.size()) co_return OkStatus();
  ++site.number;
  member::StoreHandle(host_, kFirstGroup)
      .Propose(apply::SiteCommand(site), host_.executor().Now() + kFenceTimeout,
               background::LogFailure("record the fences"));
  co_return OkStatus();
}

}  // namespace cairn::standby
