#include "src/operations/sites/fence_keeper.h"

#include <algorithm>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include "src/base/quoted.h"
#include "src/cluster/background/proposal.h"
#include "src/cluster/member/store_handle.h"
#include "src/services/mount/machine/pause.h"

namespace cairn::standby {
namespace {

constexpr env::Duration kFenceTimeout = env::seconds(2);
// A command for an earlier record may arrive late, also when the cluster takes writes again.
constexpr env::Duration kBetweenFenceRounds = env::seconds(5), kRoundsAfterFence = env::seconds(60);
// Mounts that are in touch need a few milliseconds.
constexpr env::Duration kPatienceWithMounts = env::seconds(3);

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
      Seen store{copy.alarms().Get(alarm::Type::kFenced), copy.replica().leader() == self};
      if (copy.kind() == mount::kStoreKind) {
        const mount::Machine& machine = mount::Machine::Of(copy.kind_applier());
        store.mounts = {copy.name(), machine.head().pauses, machine.head().paused_for,
                        copy.versions().Allows(mount::kPauseVersion),
                        mount::DescribeUnpaused(machine, copy.name())};
      }
      back(std::move(store));
    });
  };
  env::Future<Result<Seen>> seen;
  member::StoreHandle(host_, group).Post<Seen>(deadline, reader, seen.Setter());
  return seen;
}

// Empty: the fence can cut off no change that a mount has accepted.
std::string FenceKeeper::WhyNotQuiet(const Seen& seen, const apply::SiteRecord& site) {
  if (!seen.mounts || !site.pauses_mounts()) return "";
  if (seen.mounts->paused_for == site.order) return seen.mounts->unpaused;
  return "the file system " + Quoted(seen.mounts->file_system) +
         " has not paused its mounts; see `cairn status`";
}

// Returns whether the store has just the wanted fence. A new one comes before an old one goes.
bool FenceKeeper::MendFence(GroupId group, const Seen& seen, NodeId wanted) {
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
  Propose(group, command, "change a fence");
  return false;
}

// Returns whether the store has the wanted pause. A site that takes no writes leaves it as it is.
bool FenceKeeper::MendPause(GroupId group, const Seen& seen, const apply::SiteRecord& site) {
  if (!seen.mounts || (!site.pauses_mounts() && site.role != apply::SiteRole::kActive)) return true;
  const uint64_t wanted = site.pauses_mounts() ? site.order : 0;
  if (seen.mounts->paused_for == wanted) return true;
  // A fence would refuse the command. But MendFence has just proposed to remove a single old one.
  const bool passes =
      seen.fences.empty() || (seen.fences.size() == 1 && seen.fences.front().member != site.fence);
  if (seen.leads && seen.mounts->may_pause && passes) {
    Propose(group, mount::EncodeCommand(mount::cmd::SetPause{seen.mounts->pauses, wanted}),
            "change the pause of mounts");
  }
  return false;
}

void FenceKeeper::Propose(GroupId group, const std::string& command, const char* purpose) {
  const env::Time deadline = host_.executor().Now() + kFenceTimeout;
  const auto propose = [deadline, command](member::StoreCopy& copy,
                                           const member::StoreHandle::Done<std::string>& back) {
    member::GroupMember::Of(copy).ProposeDuty(command, deadline, back);
  };
  member::StoreHandle(host_, group)
      .Post<std::string>(deadline, propose, background::LogFailure(purpose));
}

// Takes one store a step towards the record, and notes in `site` how far it is.
void FenceKeeper::Keep(GroupId group, const Seen& seen, apply::SiteRecord& site) {
  const std::string obstacle = WhyNotQuiet(seen, site);
  // Mounts cannot save behind the fence. But one that is raised stays, because it may be recorded.
  const bool withholds =
      !obstacle.empty() &&
      std::ranges::count(seen.fences, alarm::Alarm{alarm::Type::kFenced, site.fence}) == 0;
  const bool fenced = MendFence(group, seen, withholds ? NodeId() : site.fence);
  const bool paused = MendPause(group, seen, site);
  const bool awaited = site.pauses_mounts() && std::ranges::count(site.done, group.value) == 0;
  if (awaited && !obstacle.empty() && host_.executor().Now() - step_began_ >= kPatienceWithMounts)
    site.obstacles.try_emplace(group.value, apply::Obstacle{.text = obstacle});
  if (!fenced || !paused || !obstacle.empty()) return;
  if (awaited) {
    site.done.push_back(group.value);
    site.obstacles.erase(group.value);
  } else {
    unchecked_.erase(group);
  }
}

// It reads the stores before the record. So a fence that the record does not name is an old one, even
// if this member is behind. Failures are not reported, because the status shows their causes.
env::Routine<Status> FenceKeeper::Pass(background::Job&) {
  const apply::SiteRecord known = Site();
  const env::Time now = host_.executor().Now(), deadline = now + kFenceTimeout;
  if (known.role != apply::SiteRole::kActive || known.pauses_mounts())
    rounds_until_ = now + kRoundsAfterFence;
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

  const apply::SiteRecord recorded = Site();
  const std::pair step(recorded.pauses_mounts() ? recorded.order : 0, recorded.role);
  if (std::exchange(step_, step) != step) step_began_ = host_.executor().Now();
  apply::SiteRecord site = recorded;
  for (const auto& [group, seen] : stores) Keep(group, seen, site);
  if (site == recorded) co_return OkStatus();
  ++site.number;
  // It waits, so that the next pass does not propose the same again.
  const env::Future<Result<std::string>> proposed;
  member::StoreHandle(host_, kFirstGroup)
      .Propose(apply::SiteCommand(site), host_.executor().Now() + kFenceTimeout, proposed.Setter());
  const Result<std::string> reply = co_await proposed;
  // Each member tries, and only the first succeeds.
  if (reply.status().code() != StatusCode::kAborted)
    background::LogFailure("record the fences")(reply);
  co_return OkStatus();
}

}  // namespace cairn::standby
