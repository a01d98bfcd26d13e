#include "src/cluster/monitor/backups.h"

#include <algorithm>
#include <string>
#include <utility>

#include "src/cluster/monitor/words.h"

namespace cairn::monitor {

std::vector<Evidence> EvidenceOfSentBackups(const cairnpb::Report& report) {
  if (report.has_site()) return {};
  const int64_t now_ms = report.time_ms();
  std::vector<std::string> old, missing;
  int64_t oldest_ms = now_ms, newest_ms = 0;
  const auto check = [&](const std::string& name, int64_t backup_ms) {
    newest_ms = std::max(newest_ms, backup_ms);
    if (backup_ms == 0) return missing.push_back(name);
    if ((now_ms - backup_ms) / 1000 > int64_t{OverdueSeconds(0)}) old.push_back(name);
    oldest_ms = std::min(oldest_ms, backup_ms);
  };
  check("default", report.default_backup_ms());
  for (const cairnpb::Store& store : report.stores()) check(store.name(), store.backup_ms());

  std::vector<Evidence> found;
  const auto add = [&](const char* subject, cairnpb::Promise::State state, std::string text,
                       const char* code, const std::string& advice) {
    found.push_back({.promise = Promise::kBackup,
                     .state = state,
                     .subject = subject,
                     .text = std::move(text),
                     .code = code,
                     .advice = advice + " This saves all stores:",
                     .command = "cairn backup FILE",
                     .page = "docs/operating/backup.md"});
  };
  if (newest_ms != 0) {
    const std::string age = Ago(oldest_ms, now_ms);
    add("the last backup", cairnpb::Promise::KEPT,
        oldest_ms == newest_ms ? "The last backup was made " + age + "."
        : old.empty()          ? "The oldest of the stores' last backups was made " + age + "."
                      : TheStoresHave(old) + " no recent backup. The oldest was made " + age + ".",
        "backup_old", "Check the job that makes backups.");
    found.back().age = env::milliseconds(now_ms - oldest_ms);
    // The next backup of the whole cluster will take a new store along. That of one store will not.
    if (missing.empty() || newest_ms == report.cluster_backup_ms()) return found;
  }
  // Only a note: nobody has begun to back up this data, so nothing has stopped working.
  const bool young = std::ranges::none_of(report.members(), [](const cairnpb::Member& member) {
    return member.uptime_seconds() > OverdueSeconds(0);
  });
  add("data without a backup",
      newest_ms == 0 && young ? cairnpb::Promise::PENDING : cairnpb::Promise::AT_RISK,
      newest_ms == 0 ? "No backup of this cluster is known."
                     : TheStoresHave(missing) + " no backup, although another store has.",
      "backup_missing", "Make backups regularly.");
  return found;
}

bool HasSchedule(const cairnpb::Report& report) {
  const char* const name = PromiseRules()[static_cast<size_t>(Promise::kBackup)].name;
  const auto promise = std::ranges::find(report.promises(), name, &cairnpb::Promise::name);
  return !report.has_site() && promise != report.promises().end() &&
         !promise->evidence(0).member().empty();
}

}  // namespace cairn::monitor
