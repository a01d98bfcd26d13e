// Plans the cluster's settings. The member knows their rules, so it is asked what would change.
#include "src/base/text.h"
#include "src/program/declare/plan.h"
#include "src/services/frontend/settings_calls.h"

namespace cairn::declare {
namespace {

// Returns the names of those that differ.
Result<std::vector<std::string>> SendSettings(const ClusterSettings& settings,
                                              frontend::RootClient& cluster, bool dry_run) {
  const frontend::SettingsChange change{.values = settings.values, .dry_run = dry_run};
  const auto answer = cluster.Ask(frontend::kChangeSettingsCall, change);
  if (!answer.ok()) return answer.status();
  if (!answer->refusal.empty()) return Invalid(answer->refusal);
  return answer->changed;
}

}  // namespace

Status PlanSettings(const Declaration& all, frontend::RootClient& cluster, Plan* plan) {
  const ClusterSettings& settings = all.settings;
  if (settings.values.empty()) return OkStatus();
  const auto differing = SendSettings(settings, cluster, /*dry_run=*/true);
  if (!differing.ok())
    return {differing.status().code(), settings.where + ": " + differing.status().message()};
  if (differing->empty()) return OkStatus();
  plan->push_back({settings.where, "change the settings " + Join(*differing, ", "),
                   [&] { return SendSettings(settings, cluster, /*dry_run=*/false).status(); }});
  return OkStatus();
}

}  // namespace cairn::declare
