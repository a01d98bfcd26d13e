#include "src/cluster/monitor/site.h"

#include <algorithm>
#include <string_view>
#include <vector>

#include "src/cluster/monitor/words.h"

namespace cairn::monitor {
namespace {

using cairnpb::Site;

// Beyond three intervals of the followed site's schedule, as for its own warning.
constexpr uint64_t kStandbySlackSeconds = 45;

bool Follows(const Site& site) {
  return site.role() == Site::STANDBY || site.role() == Site::PROMOTING;
}

void CheckStandby(const Site& site, Findings& found) {
  // Extents arrive before their bytes. A refill that fails is a failure of the job.
  std::erase_if(found, [](const Finding& finding) {
    const std::string_view code = finding.code;
    return code == "objects_unreadable" || code == "backup_old" || code == "backup_missing";
  });
  for (Finding& finding : found) {
    if (std::string_view(finding.code) == "objects_lack_copies")
      finding.severity = cairnpb::Problem::NOTE;
  }
  if (!site.has_lag_seconds()) {
    found.push_back({cairnpb::Problem::WARNING, "standby_empty",
                     "The standby has not applied a backup on all members yet.",
                     "The first one takes as long as a restore.", "docs/operating/standby.md#lag"});
  } else if (site.every_seconds() > 0 &&
             site.lag_seconds() > 3 * site.every_seconds() + kStandbySlackSeconds) {
    found.push_back(
        {cairnpb::Problem::WARNING, "standby_late",
         "The standby is " + Span(site.lag_seconds()) + " behind.",
         "Check that the followed site makes whole backups, with `cairn repository ls`.",
         "docs/operating/standby.md#lag"});
  }
}

}  // namespace

void MergeSite(const cairnpb::Vitals& vitals, cairnpb::Report* report) {
  if (!vitals.has_site()) return;
  if (!report->has_site() || vitals.site().backup_ms() < report->site().backup_ms())
    *report->mutable_site() = vitals.site();
  Site& site = *report->mutable_site();
  if (!Follows(site) || !site.has_backup_ms()) return;
  site.set_lag_seconds(
      static_cast<uint64_t>(std::max<int64_t>(report->time_ms() - site.backup_ms(), 0) / 1000));
}

std::string SiteLine(const cairnpb::Report& report) {
  const Site& site = report.site();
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
  if (Follows(site)) return CheckStandby(site, found);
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
