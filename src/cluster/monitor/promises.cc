#include "src/cluster/monitor/promises.h"

#include <algorithm>

namespace cairn::monitor {
namespace {

using From = PromiseRule::From;

bool OnlyWithEvidence(const cairnpb::Report&) { return false; }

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
     .advice = "Mend this before the member stops.",
     .page = "docs/operating/status.md"},
    {.promise = Promise::kCertificates,
     .name = "certificates",
     .text = "No certificate in use is about to end",
     .from = From::kEachMember,
     .fresh_seconds = 120,
     .applies = HasCertificates,
     .code = "certificate_expiring",
     .advice = "Renew it.",
     .page = "docs/operating/monitoring.md#certificates"},

    // The data, and the sites.
    {.promise = Promise::kBackup,
     .name = "backup",
     .text = "There is a recent whole backup",
     .from = From::kAnyMember,
     .fresh_seconds = 36 * 3600,
     .applies = OnlyWithEvidence,
     .code = "backup_late",
     .advice = "Check that the repository answers.",
     .page = "docs/operating/backup.md#on-a-schedule"},
};

}  // namespace

std::span<const PromiseRule> PromiseRules() { return kPromiseRules; }

}  // namespace cairn::monitor
