#include "src/cluster/monitor/promises.h"

#include <algorithm>

#include "src/cluster/monitor/backups.h"
#include "src/cluster/monitor/certificates.h"
#include "src/cluster/monitor/room.h"
#include "src/cluster/monitor/site.h"

namespace cairn::monitor {
namespace {

using From = PromiseRule::From;

bool TakesWrites(const cairnpb::Report& report) { return !report.has_site(); }
bool HasObjects(const cairnpb::Report& report) { return report.has_objects(); }

bool HasCertificates(const cairnpb::Report& report) {
  return std::ranges::any_of(report.members(), [](const cairnpb::Member& member) {
    return !member.machine().certificates().empty();
  });
}

constexpr PromiseRule kPromiseRules[] = {
    {.promise = Promise::kRestart,
     .name = "restart",
     .text = "A restart would work",
     .from = From::kEachMember,
     .fresh_seconds = 120,
     .code = "restart_fails",
     .advice = "Mend this before the member stops. It still runs on what it has read earlier.",
     .page = "docs/operating/monitoring.md#restarts"},
    {.promise = Promise::kCertificates,
     .name = "certificates",
     .text = "No certificate of a member is about to end",
     .from = From::kAnyMember,
     .fresh_seconds = 120,
     .applies = HasCertificates,
     .code = "certificate_expiring",
     .advice = "Renew it.",
     .page = "docs/operating/monitoring.md#certificates",
     .of_report = EvidenceOfCertificates},

    // The data, and the sites.
    {.promise = Promise::kBackup,
     .name = "backup",
     .text = "There is a recent whole backup",
     .from = From::kAnyMember,
     .fresh_seconds = OverdueSeconds(0),
     .applies = TakesWrites,
     .code = "backup_late",
     .advice =
         "Check that the repository answers. If backups take this long, raise --backup-every.",
     .page = "docs/operating/backup.md#on-a-schedule",
     .texts_tell_age = true,
     .of_report = EvidenceOfSentBackups},
    {.promise = Promise::kStandby,
     .name = "standby",
     .text = "The standby keeps up",
     .from = From::kAnyMember,
     .fresh_seconds = OverdueSeconds(0),
     .applies = IsStandby,
     .code = "standby_late",
     .advice = "Check that the followed site makes whole backups, with `cairn repository ls`.",
     .page = "docs/operating/standby.md#lag",
     .texts_tell_age = true,
     .of_report = EvidenceOfStandby},
    {.promise = Promise::kOnlySite,
     .name = "only_site",
     .text = "No other site has taken over",
     .from = From::kAnyMember,
     .fresh_seconds = 60,
     .applies = HasSchedule,
     .code = "site_unwatched",
     .advice = "Check that the repository answers. If a standby was promoted meanwhile, both sites "
               "take writes.",
     .page = "docs/operating/standby.md#after-a-disaster",
     .texts_tell_age = true,
     .of_member = EvidenceOfOnlySite},

    // Quotas.
    {.promise = Promise::kStoreRoom,
     .name = "store_room",
     .text = "Stores and volumes have room under their quotas",
     .from = From::kAnyMember,
     .fresh_seconds = 60,
     .code = "store_nearly_full",
     .advice = "Delete data, or raise the quota.",
     .page = "docs/operating/monitoring.md#quotas",
     .of_report = RoomOfStores},
    {.promise = Promise::kBucketRoom,
     .name = "bucket_room",
     .text = "Buckets have room under their quotas",
     .from = From::kAnyMember,
     .fresh_seconds = 120,
     .applies = HasObjects,
     .code = "bucket_nearly_full",
     .advice = "Delete objects, old versions or open uploads, or use `cairn bucket quota`.",
     .page = "docs/operating/monitoring.md#quotas"},
    {.promise = Promise::kFileRoom,
     .name = "file_room",
     .text = "File systems and subtrees have room under their quotas",
     .from = From::kAnyMember,
     .fresh_seconds = 60,
     .applies = HasFileSystems,
     .code = "fs_nearly_full",
     .advice = "Delete files, or use `cairn fs quota`.",
     .page = "docs/operating/monitoring.md#quotas"},

    {.promise = Promise::kUserCertificates,
     .name = "user_certificates",
     .text = "No certificate of a user is about to end",
     .from = From::kAnyMember,
     .fresh_seconds = 120,
     .applies = [](const cairnpb::Report&) { return false; },  // only with a CA of its own
     .code = "certificate_expiring",
     .advice = "Renew it.",
     .page = "docs/operating/certificates.md#certificates-that-end"},
};

constexpr bool RulesAreInOrder() {
  for (size_t i = 0; i < std::size(kPromiseRules); ++i) {
    if (kPromiseRules[i].promise != static_cast<Promise>(i)) return false;
  }
  return true;
}
static_assert(RulesAreInOrder());

}  // namespace

std::span<const PromiseRule> PromiseRules() { return kPromiseRules; }

}  // namespace cairn::monitor
