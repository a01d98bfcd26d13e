#include "src/operations/sites/protocol/machine.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "src/base/log.h"
#include "src/base/mutation.h"
#include "src/base/quoted.h"
#include "src/operations/sites/protocol/invariants.h"
#include "src/operations/sites/protocol/orders.h"

namespace cairn::standby {
namespace {

using apply::SitePhase;
using apply::SiteRecord;
using apply::SiteRole;

template <class List, class Item>
bool IsIn(const List& list, const Item& item) {
  return std::ranges::find(list, item) != std::end(list);
}

bool IsUnfit(const SiteRecord& site, NodeId member) {
  const auto obstacle = site.obstacles.find(member.value);
  return obstacle != site.obstacles.end() && obstacle->second.unfit;
}

bool IsAway(const SiteView& view, NodeId member) {
  return IsIn(view.unreached, member) || IsUnfit(view.site, member);
}

bool IsNotNow(const Status& outcome) {
  return outcome.code() == StatusCode::kAborted || outcome.code() == StatusCode::kCancelled;
}

// One call of Decide. Each function returns the first task that has not succeeded yet.
class Decision {
 public:
  Decision(const SiteView& view, const Findings& found)
      : view_(view), site_(view.site), found_(found), acts_(ActorOf(view) == view.self) {}

  Step Next() const {
    Step step = site_.follows() ? AsStandby() : AsSource();
    if (step.task == Task::kRest) return End(step.outcome, /*unfit=*/false);
    if (!Tried(step.task)) return step;
    // Only tasks that each member repeats make it unfit, or it could never get fit again.
    constexpr Task kOfAll[] = {Task::kOpen, Task::kStage, Task::kVerifyStage, Task::kPrepare};
    const bool needs_key = step.task == Task::kCheckKey && site_.phase != SitePhase::kNone;
    return End(Outcome(step.task), IsIn(kOfAll, step.task) || needs_key);
  }

 private:
  bool Tried(Task task) const { return found_.outcomes[static_cast<size_t>(task)].has_value(); }
  Status Outcome(Task task) const {
    return found_.outcomes[static_cast<size_t>(task)].value_or(OkStatus());
  }
  bool Did(Task task) const { return Tried(task) && Outcome(task).ok(); }
  bool Failed(Task task) const { return !Outcome(task).ok() && !IsNotNow(Outcome(task)); }

  static Step Do(Task task, apply::SiteBackup backup = {}) { return {task, backup}; }
  static Step Rest(Status outcome = {}) { return {.outcome = std::move(outcome)}; }
  Step Change(SiteRecord next) const {
    next.number = site_.number + 1;
    next.obstacles.erase(view_.self.value);
    return {.task = Task::kChange, .record = std::move(next)};
  }
  Step Enter(SitePhase phase, SiteRecord next) const {
    next.phase = phase;
    next.done.clear();
    return Change(std::move(next));
  }

  // The record has the obstacles, so that the others can step in, and any member can name them.
  Step End(const Status& outcome, bool unfit) const {
    if (IsNotNow(outcome)) return Rest();
    const bool known = site_.obstacles.contains(view_.self.value);
    if (site_.rehearses && acts_ && !outcome.ok() && (!unfit || known))
      return Change(BackToStandby(site_, outcome.message()));
    Step step = Change(site_);
    if (!outcome.ok() && site_.has_order()) {
      const uint64_t repeats = known ? site_.obstacles.at(view_.self.value).repeats : 0;
      step.record.obstacles[view_.self.value] = {unfit, outcome.message(),
                                                 repeats + (acts_ ? 1 : 0)};
    } else if (!outcome.ok() && unfit) {
      step.record.obstacles[view_.self.value] = {.unfit = true};
    }
    if (step.record.obstacles == site_.obstacles) return Rest(outcome);
    step.outcome = outcome;
    return step;
  }

  // ---- The site that serves

  Step AsSource() const {
    const bool idle = site_.role == SiteRole::kActive && site_.order == 0 && site_.settles == 0;
    if (idle || site_.successor != 0) return Rest();
    if (!Did(Task::kOpen)) return Do(Task::kOpen);
    if (!acts_) return Rest();
    if (site_.role != SiteRole::kActive) return site_.cancels ? TakeBack() : HandOver();
    return site_.settles != 0 ? Settle() : PrepareHandOver();
  }

  // Clients still write meanwhile. So the last backup is small, and a bad repository stops nobody.
  Step PrepareHandOver() const {
    if (site_.phase == SitePhase::kCatchUp) {
      if (!Did(Task::kProveTarget)) return Do(Task::kProveTarget);
      if (!Did(Task::kCatchUp)) return Do(Task::kCatchUp);
      return Enter(SitePhase::kPauseMounts, site_);
    }
    if (std::optional<Step> step = AwaitGroups()) return *step;
    SiteRecord next = site_.Become(SiteRole::kHandingOver);
    next.order = site_.order;
    next.revocable = true;
    next.obstacles = site_.obstacles;
    return Change(std::move(next));
  }

  Step HandOver() const {
    SiteRecord next = site_;
    if (site_.role == SiteRole::kHandedOver && site_.name() != site_.owner) return Rest();
    if (site_.backup.number == 0) {
      if (std::optional<Step> step = AwaitGroups()) return *step;
      if (!Did(Task::kSaveLast)) return Do(Task::kSaveLast);
      next.backup = found_.last_backup;
      next.revocable = false;
      return Change(std::move(next));
    }
    // It is repeated, because the mark may rot, or a late write of an earlier one may replace it.
    if (!Did(Task::kAnnounce)) return Do(Task::kAnnounce, site_.backup);
    if (site_.role == SiteRole::kHandedOver) return Rest();
    next.role = SiteRole::kHandedOver;
    next.order = 0;
    return Enter(SitePhase::kNone, std::move(next));
  }

  Step TakeBack() const {
    if (!Did(Task::kCancelHandOver)) return Do(Task::kCancelHandOver);
    if (found_.verdict == Verdict::kCancelled) return Change(site_.Become(SiteRole::kActive));
    SiteRecord next = site_;
    next.cancels = false;
    return Change(std::move(next));
  }

  Step Settle() const {
    if (!Did(Task::kSettle)) return Do(Task::kSettle);
    SiteRecord next = site_;
    next.settles = 0;
    return Change(std::move(next));
  }

  // Nothing: all have done this step. The FenceKeeper does that.
  std::optional<Step> AwaitGroups() const {
    for (const auto& [id, name] : view_.groups) {
      if (IsIn(site_.done, id.value)) continue;
      if (!view_.has_waited) return Rest();
      return Rest(
          {StatusCode::kUnavailable, "the store " + Quoted(name) + " has not stopped its writes"});
    }
    return std::nullopt;
  }

  // ---- A standby

  Step AsStandby() const {
    if (!Did(Task::kOpen)) return Do(Task::kOpen);
    // This member may have missed the whole promotion.
    if (!Did(Task::kReadSwitch)) return Do(Task::kReadSwitch);
    if (found_.switch_to != 0) return Switch(found_.switch_to);
    if (!site_.plan.empty()) return AwaitSwitch();
    if (view_.has_plan) return Rest();  // after a start, the record may be older than the stage
    if (site_.source == 0) return FindSource();
    if (site_.is_final) return Plan();
    if (site_.phase == SitePhase::kClaim) return TakeOver();
    if (site_.phase != SitePhase::kNone) return Prove();
    return site_.role == SiteRole::kPromoting || site_.rehearses ? Choose() : Follow();
  }

  Step FindSource() const {
    if (!Did(Task::kChooseSource)) return Do(Task::kChooseSource);
    if (!acts_) return Rest();
    if (site_.checks_locks && !Did(Task::kCheckLocks)) return Do(Task::kCheckLocks);
    SiteRecord next = site_;
    next.source = found_.source;
    next.replaces_data = true;
    next.checks_locks = false;
    return Change(std::move(next));
  }

  Step Follow() const {
    if (!Did(Task::kSurvey)) return Do(Task::kSurvey);
    for (const Task task :
         {Task::kStage, Task::kFeed, Task::kFetch, Task::kNoteApplied, Task::kCheckKey}) {
      const bool shared = task == Task::kFeed || task == Task::kFetch;
      if (!Did(task) && (acts_ || !shared)) return Do(task, found_.offer.candidate.backup);
    }
    return Rest();
  }

  // ---- Its promotion, up to the point of no return

  Step GiveUp(const std::string& why) const {
    if (site_.revocable || site_.only_planned) return Change(BackToStandby(site_, why));
    return Rest({StatusCode::kFailedPrecondition, why});
  }

  // A forced promotion goes on without some bytes or the key, as does one with a named backup.
  bool NeedsAll() const {
    return site_.rehearses || (site_.candidate.planned && site_.wanted_backup.empty());
  }

  // Nothing: the offer is one that the operator has asked for.
  std::optional<Step> Survey() const {
    const StatusCode code = Outcome(Task::kSurvey).code();
    if (acts_ && (code == StatusCode::kNotFound || code == StatusCode::kFailedPrecondition ||
                  code == StatusCode::kInvalidArgument))
      return GiveUp(Outcome(Task::kSurvey).message());
    if (!Did(Task::kSurvey)) return Do(Task::kSurvey);
    const Offer& offer = found_.offer;
    if (offer.rival.identity != 0 && site_.wanted_backup.empty() &&
        !MUTATION("site-passes-over-rival"))
      return acts_ ? GiveUp(ChoiceOf(offer.rival, site_.source)) : Rest();
    if (site_.only_planned && offer.candidate.hand_over == NodeId())
      return acts_ ? GiveUp("") : Rest();
    return std::nullopt;
  }

  // Staging pins the backup, so no prune removes a candidate.
  Step Choose() const {
    if (std::optional<Step> step = Survey()) return *step;
    if (!Did(Task::kStage)) return Do(Task::kStage, found_.offer.candidate.backup);
    if (!acts_) return Rest();
    if (site_.rehearses && !Did(Task::kProveTarget)) return Do(Task::kProveTarget);
    SiteRecord next = site_;
    next.candidate = found_.offer.candidate;
    return Enter(SitePhase::kFetch, std::move(next));
  }

  // Nothing: the candidate is still the right one.
  std::optional<Step> Reconsider() const {
    if (site_.rehearses || !acts_) return std::nullopt;
    if (std::optional<Step> step = Survey()) return step;
    const apply::Candidate &chosen = site_.candidate, &offered = found_.offer.candidate;
    if (offered.from != chosen.from || offered.hand_over != chosen.hand_over)
      return Overtaken(offered.from != chosen.from);
    // A site that still saves must not make the promotion begin again and again.
    if (offered.backup.unix_seconds <= chosen.backup.unix_seconds + kLongestPassOverSeconds)
      return std::nullopt;
    if (site_.chose_again) {
      return GiveUp(
          "the other site makes backups faster than this one applies them; stop it, or give "
          "--backup");
    }
    SiteRecord next = WithoutCandidate(site_);
    next.chose_again = true;
    return Change(std::move(next));
  }

  // A planned switch never turns into a forced one by itself.
  Step Overtaken(bool by_standby) const {
    if (NeedsAll() || site_.only_planned) {
      return Change(BackToStandby(site_, by_standby
                                             ? "another standby has taken over"
                                             : "the other site has taken its hand-over back"));
    }
    return Change(WithoutCandidate(site_));
  }

  Step Prove() const {
    if (std::optional<Step> step = Reconsider()) return *step;
    if (!Did(Task::kStage)) return Do(Task::kStage, site_.candidate.backup);
    if (site_.phase == SitePhase::kFetch) return acts_ ? Fetch() : Rest();
    SiteRecord next = site_;
    if (Failed(Task::kCheckKey) && !NeedsAll()) {
      const std::string lack = Outcome(Task::kCheckKey).message();
      if (next.lacks.find(lack) == std::string::npos)
        next.lacks += (next.lacks.empty() ? "" : "; ") + lack;
    } else if (!Did(Task::kCheckKey)) {
      return Do(Task::kCheckKey);
    }
    if (site_.phase == SitePhase::kVerify && !Did(Task::kVerifyStage))
      return Do(Task::kVerifyStage, site_.candidate.backup);
    if (!IsDone(view_.self)) return MarkDone(std::move(next));
    if (!acts_) return Rest();
    if (std::optional<Step> step = AwaitMajorities();
        step && !MUTATION("site-takes-over-without-quorum"))
      return *step;
    if (site_.rehearses) return Verify();
    next.phase = SitePhase::kClaim;
    next.revocable = false;
    return Change(std::move(next));
  }

  Step Fetch() const {
    if (!Did(Task::kFeed)) return Do(Task::kFeed, site_.candidate.backup);
    SiteRecord next = site_;
    const bool is_lost = Outcome(Task::kFetch).code() == StatusCode::kDataLoss;
    if (is_lost && MUTATION("site-takes-over-before-bytes")) {
      next.lacks.clear();
    } else if (site_.wanted_backup.empty() ? is_lost && !NeedsAll() : Failed(Task::kFetch)) {
      next.lacks = Outcome(Task::kFetch).message();
    } else if (is_lost) {
      return GiveUp(Outcome(Task::kFetch).message());
    } else if (!Did(Task::kFetch)) {
      return Do(Task::kFetch, site_.candidate.backup);
    }
    next.master_key = found_.master_key;
    return Enter(SitePhase::kStage, std::move(next));
  }

  Step Verify() const {
    if (site_.phase == SitePhase::kStage) return Enter(SitePhase::kVerify, site_);
    if (!Did(Task::kVerifyBytes)) return Do(Task::kVerifyBytes);
    if (HasStragglers()) return Rest();
    SiteRecord next = BackToStandby(site_, "");
    next.candidate = site_.candidate;
    next.rehearsal = found_.rehearsal;
    for (const auto& [id, name] : view_.members) {
      if (!IsDone(id)) next.lacks += (next.lacks.empty() ? "" : "; ") + WhyAway(id);
    }
    return Change(std::move(next));
  }

  // ---- Majorities

  bool IsDone(NodeId member) const { return IsIn(site_.done, member.value); }
  Step MarkDone(SiteRecord next) const {
    next.done.push_back(view_.self.value);
    return Change(std::move(next));
  }
  bool HasStragglers() const {
    return std::ranges::any_of(view_.members, [this](const auto& member) {
      return !IsDone(member.first) && !IsAway(view_, member.first);
    });
  }
  std::string WhyAway(NodeId id) const {
    const auto member = view_.members.find(id);
    if (member == view_.members.end()) return "a member was removed";
    return member->second + (IsIn(view_.unreached, id) || !IsUnfit(site_, id)
                                 ? " is down"
                                 : " says: " + site_.obstacles.at(id.value).text);
  }

  // Nothing: a majority of each store's members is done. A witness has no stage, so it never is.
  std::optional<Step> AwaitMajorities() const {
    PlacedStore first{"default", {}};
    for (const auto& member : view_.members) first.holders.push_back(member.first);
    std::optional<Step> step = AwaitMajority(first, view_.voters);
    for (const PlacedStore& store : found_.stores) {
      if (step && (step->task != Task::kRest || !step->outcome.ok())) break;
      if (std::optional<Step> own = AwaitMajority(store, store.holders.size())) step = own;
    }
    return !step && view_.changes_voters ? Rest() : step;
  }

  std::optional<Step> AwaitMajority(const PlacedStore& store, size_t voters) const {
    size_t ready = 0, present = 0;
    std::string why;
    for (const NodeId id : store.holders) {
      // With its plan, a member switches whenever it comes back.
      const bool away =
          (IsAway(view_, id) || !view_.members.contains(id)) && (site_.plan.empty() || !IsDone(id));
      present += away ? 0 : 1;
      ready += !away && IsDone(id) ? 1 : 0;
      if (away) why += "; " + WhyAway(id);
    }
    if (2 * ready > voters) return std::nullopt;
    if (2 * present > voters) return Rest();
    SiteRecord next = site_;
    for (const auto& [id, name] : view_.members) {
      if (IsAway(view_, id) && !IsIn(next.away, id)) next.away.push_back(id);
    }
    // A damaged store makes each of its holders unfit, and must not go round for ever.
    if (site_.is_final) std::erase_if(next.away, [this](NodeId id) { return !IsAway(view_, id); });
    if (site_.plan.empty() && next.away != site_.away) return Enter(site_.phase, std::move(next));
    return Rest({StatusCode::kUnavailable,
                 "the store " + Quoted(store.name) + " lacks a majority of its members" + why});
  }

  // ---- From the point of no return on

  Step TakeOver() const {
    if (!acts_) return Rest();
    const apply::Candidate& candidate = site_.candidate;
    const auto lost = [this](bool by_standby) {
      Step step = Overtaken(by_standby);
      step.record.revocable = step.record.role == SiteRole::kPromoting;
      return step;
    };
    if (candidate.hand_over != NodeId()) {
      if (!Did(Task::kTakeHandOver)) return Do(Task::kTakeHandOver);
      if (found_.verdict != Verdict::kTaken) return lost(/*by_standby=*/false);
    }
    if (!Did(Task::kTakeOver)) return Do(Task::kTakeOver);
    if (found_.successor != site_.successor) return lost(/*by_standby=*/true);
    SiteRecord next = site_;
    next.phase = SitePhase::kNone;
    next.is_final = true;
    next.only_planned = false;
    next.backup = candidate.backup;
    next.planned = candidate.planned;
    next.takeovers = candidate.takeovers;
    return Change(std::move(next));
  }

  // A member may have gone since the proof, and the plan's map never changes.
  Step Plan() const {
    if (!Did(Task::kStage)) return Do(Task::kStage, site_.backup);
    if (!IsDone(view_.self)) return MarkDone(site_);
    if (!acts_) return Rest();
    if (std::optional<Step> step = AwaitMajorities()) return *step;
    if (!Did(Task::kMakePlan)) return Do(Task::kMakePlan, site_.backup);
    SiteRecord next = site_;
    next.plan = found_.plan;
    return Enter(SitePhase::kNone, std::move(next));
  }

  Step AwaitSwitch() const {
    if (!Did(Task::kPrepare)) return Do(Task::kPrepare, site_.backup);
    if (!IsDone(view_.self)) return MarkDone(site_);
    if (!acts_) return Rest();
    if (std::optional<Step> step = AwaitMajorities()) return *step;
    if (HasStragglers() && !view_.has_waited) return Rest();
    if (!Did(Task::kOrderSwitch)) return Do(Task::kOrderSwitch);
    return Switch(site_.successor);
  }

  // A majority of each store is ready, so a member that cannot get ready may start empty.
  Step Switch(uint64_t identity) const {
    const bool cancelled = Outcome(Task::kPrepare).code() == StatusCode::kCancelled;
    if (!site_.plan.empty() && (!Tried(Task::kPrepare) || cancelled))
      return Do(Task::kPrepare, site_.backup);
    return Did(Task::kSwitch) ? Rest({StatusCode::kCancelled, "the member restarts"})
                              : Step{.task = Task::kSwitch, .identity = identity};
  }

  const SiteView& view_;
  const SiteRecord& site_;
  const Findings& found_;
  const bool acts_;
};

}  // namespace

std::string ChoiceOf(const Rival& rival, uint64_t source) {
  const std::string other = log::Hex(rival.identity);
  return "the backup " + std::to_string(rival.backup) + " of another cluster, with the identity " +
         other + ", is newer than all of the followed site. If that is the site after a restore " +
         "or a recovery, run `cairn standby follow --from=" + other + "`. Otherwise run " +
         "`cairn standby follow --from=" + log::Hex(source) + "`";
}

Step Decide(const SiteView& view, const Findings& found) { return Decision(view, found).Next(); }

NodeId ActorOf(const SiteView& view) {
  if (view.leader == NodeId() || !IsUnfit(view.site, view.leader)) return view.leader;
  for (const auto& [id, name] : view.members) {
    if (!IsAway(view, id)) return id;
  }
  return view.leader;
}

std::string ObstacleOf(const SiteView& view) {
  // Groups have small ids, so their obstacles come first. Those say more.
  const NodeId actor = ActorOf(view);
  for (const auto& [id, obstacle] : view.site.obstacles) {
    if (id == actor.value || view.groups.contains(GroupId(id))) return obstacle.text;
  }
  return "";
}

std::vector<uint64_t> IdentitiesToWatch(const SiteView& view) {
  const SiteRecord& site = view.site;
  if (site.owner == 0 || site.follows() || site.successor != 0) return {};
  if (MUTATION("site-only-leader-looks") && view.leader != view.self) return {};
  std::vector<uint64_t> identities = {site.owner};
  identities.insert(identities.end(), site.formers.begin(), site.formers.end());
  return identities;
}

SiteRecord Superseded(const SiteRecord& site, uint64_t identity, uint64_t successor) {
  SiteRecord next = site.Become(SiteRole::kSuperseded);
  // A standby may take a hand-over before its site has recorded the announcement.
  if (site.role != SiteRole::kActive && site.backup.number != 0) {
    next.role = SiteRole::kHandedOver;
    next.fence = site.fence;
    next.backup = site.backup;
  }
  next.known_as = identity;
  next.successor = successor;
  return next;
}

}  // namespace cairn::standby
