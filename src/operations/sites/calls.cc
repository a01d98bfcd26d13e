#include "src/operations/sites/calls.h"

namespace cairn::standby {
namespace {

using apply::SiteRecord;
using apply::SiteRole;

Status Cannot(const std::string& why) { return {StatusCode::kFailedPrecondition, why}; }

Status IsBeingPromoted() { return Cannot("the cluster is being promoted; see `cairn status`"); }

SiteRecord Changed(SiteRecord site) {
  ++site.number;
  return site;
}

Result<SiteRecord> ObeyFollow(const SiteRecord& site, const SiteOrder& order) {
  if (site.role == SiteRole::kPromoting) return IsBeingPromoted();
  if (site.role == SiteRole::kHandingOver)
    return Cannot("its hand-over has not ended; wait, or run `cairn standby resume`");
  if (site.role == SiteRole::kStandby &&
      (order.wanted_source == 0 || order.wanted_source == site.wanted_source))
    return site;
  SiteRecord next =
      site.role == SiteRole::kStandby ? Changed(site) : site.Become(SiteRole::kStandby);
  next.wanted_source = order.wanted_source;
  next.source = 0;
  // Whoever has taken over from this site is the one to follow. It must not simply resume.
  if (site.role == SiteRole::kHandedOver || site.role == SiteRole::kSuperseded) {
    next.replaces_data = true;
    if (order.wanted_source == 0) next.source = site.owner;
  }
  return next;
}

Result<SiteRecord> ObeyPromote(const SiteRecord& site, const SiteOrder& order, uint64_t identity) {
  if (site.role == SiteRole::kActive) return Cannot("the cluster is no standby");
  if (!site.follows())
    return Cannot("the cluster is no standby; make it one with `cairn standby follow`");
  if (site.source == 0) return Cannot("it has found no site to follow yet; see `cairn status`");
  const bool chooses = !order.wanted_backup.empty() && order.wanted_backup != site.wanted_backup;
  const bool widens = site.only_planned && !order.only_planned;
  if (site.role == SiteRole::kPromoting && !chooses && !widens) return site;
  if (site.is_final) return chooses ? Result<SiteRecord>(IsBeingPromoted()) : site;
  SiteRecord next = Changed(site);
  // Once it may have taken over, nothing leads back.
  next.only_planned = order.only_planned &&
                      (site.role == SiteRole::kStandby || site.only_planned) &&
                      site.backup.number == 0;
  next.role = SiteRole::kPromoting;
  if (next.successor == 0) next.successor = identity;
  if (chooses) {
    next.wanted_backup = order.wanted_backup;
    next.backup = {};
    next.done.clear();
  }
  return next;
}

Result<SiteRecord> ObeyHandOver(const SiteRecord& site) {
  if (site.follows()) return Cannot("the cluster is a standby; run this on the site that serves");
  if (site.role == SiteRole::kSuperseded) return Cannot("another site has taken over already");
  if (site.cancels) return Cannot("it is taking its last hand-over back; try again");
  if (site.role != SiteRole::kActive) return site;
  if (site.settles != 0) return Cannot("its own promotion has not ended; see `cairn status`");
  return site.Become(SiteRole::kHandingOver);
}

Result<SiteRecord> ObeyResume(const SiteRecord& site) {
  if (site.role == SiteRole::kActive || site.cancels) return site;
  if (site.role == SiteRole::kStandby && !site.replaces_data) return site.Become(SiteRole::kActive);
  if (site.follows())
    return Cannot("its own data is gone; `cairn standby promote` makes it serve the followed data");
  if (site.successor != 0)
    return Cannot("another site has taken over; follow that with `cairn standby follow`");
  SiteRecord next = Changed(site);
  next.cancels = true;
  return next;
}

}  // namespace

Result<SiteRecord> Obey(const SiteRecord& site, const SiteOrder& order, uint64_t next_identity) {
  if (order.kind == SiteOrder::Kind::kFollow) return ObeyFollow(site, order);
  if (order.kind == SiteOrder::Kind::kPromote) return ObeyPromote(site, order, next_identity);
  return order.kind == SiteOrder::Kind::kHandOver ? ObeyHandOver(site) : ObeyResume(site);
}

}  // namespace cairn::standby
