#include "src/cluster/monitor/site.h"

#include <algorithm>
#include <vector>

#include "src/cluster/monitor/backups.h"
#include "src/cluster/monitor/words.h"

namespace cairn::monitor {
namespace {

using cairnpb::Site;

// Without a known interval, a standby is late only after 36 hours. That is too long to keep quiet
// about newer backups.
constexpr uint64_t kRivalNoticeSeconds = 45;

bool Follows(const Site& site) {
  return site.role() == Site::STANDBY || site.role() == Site::PROMOTING;
}

std::string WaitsFor(const std::string& what) { return what.empty() ? "" : "; held up: " + what; }

// Extents arrive before their bytes. A refill that fails is a failure of the job.
void ExcuseStandby(Findings& found) {
  std::erase_if(found, [](const Finding& finding) { return finding.code == "objects_unreadable"; });
  for (Finding& finding : found) {
    if (finding.code == "objects_lack_copies") finding.severity = cairnpb::Problem::NOTE;
  }
}

std::string RoleLine(const Site& site) {
  const std::string backup = "the backup " + std::to_string(site.backup());
  switch (site.role()) {
    case Site::STANDBY:
      if (!site.has_lag_seconds()) return "a standby without a backup yet";
      return "a standby, " + Span(site.lag_seconds()) + " behind, at " + backup;
    case Site::PROMOTING:
      return "a standby that is being promoted";
    case Site::HANDING_OVER:
      return "handing over to another site";
    case Site::HANDED_OVER:
      return "handed over, with " + backup;
    default:
      return "superseded by another site";
  }
}

}  // namespace

void MergeSite(const cairnpb::Vitals& vitals, cairnpb::Report* report) {
  if (!vitals.has_site()) return;
  const bool slowest =
      !report->has_site() || vitals.site().backup_ms() < report->site().backup_ms();
  const Site other = slowest ? report->site() : vitals.site();
  Site& site = *report->mutable_site();
  if (slowest) site = vitals.site();
  // Perhaps only one member knows these.
  if (site.waits_for().empty()) site.set_waits_for(other.waits_for());
  if (other.rival_backup() > site.rival_backup()) {
    site.set_rival(other.rival());
    site.set_rival_backup(other.rival_backup());
  }
  if (!Follows(site) || !site.has_backup_ms()) return;
  site.set_lag_seconds(
      static_cast<uint64_t>(std::max<int64_t>(report->time_ms() - site.backup_ms(), 0) / 1000));
}

std::string SiteLine(const cairnpb::Report& report) {
  return RoleLine(report.site()) + WaitsFor(report.site().waits_for());
}

bool IsStandby(const cairnpb::Report& report) { return Follows(report.site()); }

std::vector<Evidence> EvidenceOfStandby(const cairnpb::Report& report) {
  if (!IsStandby(report)) return {};
  const Site& site = report.site();
  if (!site.has_lag_seconds()) {
    return {{.promise = Promise::kStandby,
             .state = cairnpb::Promise::MISSING,
             .text = "The standby has not applied a backup on all members yet.",
             .code = "standby_empty",
             .advice = "The first one takes as long as a restore."}};
  }
  const uint64_t overdue = OverdueSeconds(site.every_seconds());
  std::vector<Evidence> found = {{.promise = Promise::kStandby,
                                  .text = "The standby is " + Span(site.lag_seconds()) + " behind.",
                                  .age = env::seconds(static_cast<int64_t>(site.lag_seconds())),
                                  .fresh_seconds = overdue}};
  if (!site.rival().empty() &&
      site.lag_seconds() > (site.every_seconds() == 0 ? kRivalNoticeSeconds : overdue)) {
    found.push_back({.promise = Promise::kStandby,
                     .state = cairnpb::Promise::BROKEN,
                     .subject = "another cluster",
                     .text = "The cluster with the identity " + site.rival() +
                             " has made the backup " + std::to_string(site.rival_backup()) +
                             ", which is newer than those of the followed site.",
                     .code = "standby_rival",
                     .advice = "If that cluster has replaced the followed site, as after a restore "
                               "or a recovery, run:",
                     .command = "cairn standby follow --from=" + site.rival()});
  }
  return found;
}

std::vector<Evidence> EvidenceOfOnlySite(const Teller& teller) {
  if (!teller.vitals->has_unwatched_seconds()) return {};
  const uint64_t seconds = teller.vitals->unwatched_seconds();
  // The count begins at the member's start, which proves nothing.
  const bool looked = seconds + 1 < teller.vitals->uptime_seconds();
  return {{.promise = Promise::kOnlySite,
           .state = looked ? cairnpb::Promise::KEPT : cairnpb::Promise::PENDING,
           .text = looked ? "The repository last showed " + Span(seconds) +
                                " ago that no other site has taken over."
                          : "For " + Span(seconds) +
                                ", no member has seen whether another site has taken over.",
           .age = env::seconds(static_cast<int64_t>(seconds))}};
}

void AddRiskOfHandOver(const Tellers& tellers, Risks* risks) {
  const std::string* waits_for = nullptr;
  for (const Teller& teller : tellers) {
    if (teller.vitals == nullptr) continue;
    if (teller.vitals->has_site()) return;  // it has gone further
    if (teller.vitals->has_prepares_hand_over() && (waits_for == nullptr || waits_for->empty()))
      waits_for = &teller.vitals->prepares_hand_over();
  }
  if (waits_for == nullptr) return;
  risks->push_back(
      {"the cluster prepares a hand-over",
       "hand-over",
       {cairnpb::Problem::WARNING, "site_hands_over",
        "The cluster prepares a hand-over, and still takes writes" + WaitsFor(*waits_for) + ".",
        "Its writes stop as soon as it is ready. To take the order back, run:",
        "docs/operating/standby.md#a-planned-switch", "cairn standby resume"}});
}

void CheckSite(const cairnpb::Report& report, Findings& found) {
  for (const cairnpb::BackgroundJob& job : report.background()) {
    if (job.name() != kSiteJob || job.failures() == 0) continue;
    found.push_back({cairnpb::Problem::WARNING, "site_fails",
                     job.member() + " cannot follow or switch sites: " + job.error() + ".",
                     "Fix the cause. The member goes on trying.", "docs/operating/standby.md#lag"});
    break;
  }
  if (!report.has_site()) return;
  const Site& site = report.site();
  if (Follows(site)) return ExcuseStandby(found);
  if (!site.successor().empty()) {
    found.push_back(
        {site.role() == Site::SUPERSEDED ? cairnpb::Problem::CRITICAL : cairnpb::Problem::WARNING,
         "site_superseded",
         "The site with the identity " + site.successor() + " has taken over the repository.",
         "Send the clients there, because reads here are outdated. To make this the standby, run:",
         "docs/operating/standby.md#the-way-back", "cairn standby follow"});
  } else {
    found.push_back({cairnpb::Problem::WARNING, "site_hands_over",
                     site.role() == Site::HANDED_OVER
                         ? "The cluster has handed over, but no standby has taken over yet."
                         : "The cluster is fencing its stores, and making its last backup.",
                     "Promote the standby afterwards. To take writes here again, run:",
                     "docs/operating/standby.md#a-planned-switch", "cairn standby resume"});
  }
}

}  // namespace cairn::monitor
