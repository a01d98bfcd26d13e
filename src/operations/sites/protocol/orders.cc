#include "src/operations/sites/protocol/orders.h"

#include <utility>

#include "src/base/mutation.h"

namespace cairn::standby {
namespace {

using apply::SitePhase;
using apply::SiteRecord;
using apply::SiteRole;

Status Cannot(const std::string& why) { return {StatusCode::kFailedPrecondition, why}; }

Status IsBeingPromoted() { return Cannot("the cluster is being promoted; see `cairn status`"); }

SiteRecord Changed(SiteRecord site) {
  ++site.number;
  return site;
}

SiteRecord Begun(SiteRecord next) {
  next.order = next.number;
  next.revocable = true;
  next.refusal.clear();
  next.rehearsal = {};
  return next;
}

Result<SiteRecord> FollowAnother(const SiteRecord& site, const SiteOrder& order) {
  const bool same = order.wanted_source == 0 || order.wanted_source == site.source ||
                    order.wanted_source == site.wanted_source;
  if (same && (order.passed_over.empty() || order.passed_over == site.passed_over)) return site;
  if (site.rehearses) return Cannot("it is rehearsing; wait, or run `cairn standby resume`");
  SiteRecord next = Changed(site);
  next.passed_over = order.passed_over;
  if (same) return next;
  next.wanted_source = order.wanted_source;
  next.source = 0;
  next.obstacles.clear();
  next.checks_locks = site.checks_locks && order.wanted_source != site.known_as;
  return next;
}

Result<SiteRecord> ObeyFollow(const SiteRecord& site, const SiteOrder& order) {
  if (site.role == SiteRole::kPromoting) return IsBeingPromoted();
  // On the way back, a site follows its own identity, whose mark leads to the successor. A recovered
  // site has a new identity without such a mark, and would take over from nobody.
  const bool leads_on = site.follows()
                            ? site.known_as == site.owner || site.source == site.owner
                            : site.role != SiteRole::kActive && site.name() == site.owner;
  if (order.wanted_source == site.owner && !leads_on)
    return Cannot("a cluster cannot follow itself");
  if (site.role == SiteRole::kStandby) return FollowAnother(site, order);
  if (site.role == SiteRole::kHandingOver || site.order != 0 || site.cancels)
    return Cannot("its hand-over has not ended; wait, or run `cairn standby resume`");
  SiteRecord next = site.Become(SiteRole::kStandby);
  next.wanted_source = order.wanted_source;
  next.passed_over = order.passed_over;
  next.checks_locks = true;
  if (site.role == SiteRole::kActive) return next;
  // Whoever has taken over from this site is the one to follow. It must not simply resume.
  next.replaces_data = true;
  next.known_as = site.name();
  if (order.wanted_source == 0 || order.wanted_source == site.name()) {
    next.source = site.name();
    next.checks_locks = false;
  }
  return next;
}

Status CheckFollows(const SiteRecord& site) {
  if (site.role == SiteRole::kActive) return Cannot("the cluster is no standby");
  if (!site.follows())
    return Cannot("the cluster is no standby; make it one with `cairn standby follow`");
  if (site.source == 0) return Cannot("it has found no site to follow yet; see `cairn status`");
  return OkStatus();
}

Result<SiteRecord> ObeyPromote(const SiteRecord& site, const SiteOrder& order, uint64_t identity) {
  if (Status s = CheckFollows(site); !s.ok()) return s;
  if (site.role == SiteRole::kStandby) {
    SiteRecord next = Begun(BackToStandby(site, ""));  // it ends a rehearsal
    next.role = SiteRole::kPromoting;
    next.successor = identity;
    next.only_planned = order.only_planned;
    next.wanted_backup = order.wanted_backup;
    return next;
  }
  const bool chooses = !order.wanted_backup.empty() && order.wanted_backup != site.wanted_backup;
  const bool widens = site.only_planned && !order.only_planned;
  if (site.is_final || site.phase == SitePhase::kClaim)
    return chooses ? Result<SiteRecord>(IsBeingPromoted()) : site;
  if (!chooses && !widens) return site;
  SiteRecord next = chooses ? WithoutCandidate(site) : Changed(site);
  next.only_planned = site.only_planned && order.only_planned;
  if (chooses) {
    next.wanted_backup = order.wanted_backup;
    next.obstacles.clear();
  }
  return next;
}

Result<SiteRecord> ObeyRehearse(const SiteRecord& site) {
  if (Status s = CheckFollows(site); !s.ok()) return s;
  if (site.role == SiteRole::kPromoting) return IsBeingPromoted();
  if (site.rehearses) return site;
  SiteRecord next = Begun(WithoutCandidate(site));
  next.rehearses = true;
  return next;
}

Result<SiteRecord> ObeyHandOver(const SiteRecord& site) {
  if (site.follows()) return Cannot("the cluster is a standby; run this on the site that serves");
  if (site.role == SiteRole::kSuperseded) return Cannot("another site has taken over already");
  if (site.cancels) return Cannot("it is taking its last hand-over back; try again");
  if (site.role == SiteRole::kHandedOver && site.backup.number == 0)
    return Cannot("it was recovered during a hand-over; run `cairn standby resume` first");
  if (site.role != SiteRole::kActive || site.order != 0) return site;
  if (site.settles != 0) return Cannot("its own promotion has not ended; see `cairn status`");
  SiteRecord next = Begun(site.Become(SiteRole::kActive));
  next.phase = SitePhase::kCatchUp;
  return next;
}

Result<SiteRecord> ResumeStandby(const SiteRecord& site) {
  if (site.revocable) return BackToStandby(site, "`cairn standby resume` has taken it back");
  if (site.role == SiteRole::kPromoting)
    return Cannot("it has begun to take over, so its promotion must end; see `cairn status`");
  if (!site.replaces_data) return site.Become(SiteRole::kActive);
  return Cannot("its own data is gone; `cairn standby promote` makes it serve the followed data");
}

Result<SiteRecord> ObeyResume(const SiteRecord& site) {
  if (site.follows()) return ResumeStandby(site);
  if (site.successor != 0)
    return Cannot("another site has taken over; follow that with `cairn standby follow`");
  const bool bug = MUTATION("site-resume-needs-repository") && site.role != SiteRole::kActive;
  if (site.revocable && !bug) return site.Become(SiteRole::kActive);
  if (site.role == SiteRole::kActive || site.cancels) return site;
  SiteRecord next = Changed(site);
  next.cancels = true;
  return next;
}

}  // namespace

Result<SiteRecord> Obey(const SiteRecord& site, const SiteOrder& order, uint64_t next_identity) {
  using Kind = SiteOrder::Kind;
  if (order.kind == Kind::kFollow) return ObeyFollow(site, order);
  if (order.kind == Kind::kPromote) return ObeyPromote(site, order, next_identity);
  if (order.kind == Kind::kRehearse) return ObeyRehearse(site);
  return order.kind == Kind::kHandOver ? ObeyHandOver(site) : ObeyResume(site);
}

SiteRecord WithoutCandidate(SiteRecord site) {
  site.phase = SitePhase::kNone;
  site.candidate = {};
  site.done.clear();
  site.away.clear();
  site.master_key = 0;
  site.lacks.clear();
  return Changed(std::move(site));
}

SiteRecord BackToStandby(const SiteRecord& site, std::string refusal) {
  SiteRecord next = WithoutCandidate(site);
  next.role = SiteRole::kStandby;
  next.order = next.successor = 0;
  next.revocable = next.rehearses = next.chose_again = next.only_planned = false;
  next.wanted_backup.clear();
  next.obstacles.clear();
  next.refusal = std::move(refusal);
  return next;
}

}  // namespace cairn::standby
