#include "src/program/declare/plan.h"

#include "src/services/frontend/client/output.h"

namespace cairn::declare {
namespace {

// An error that no outage explains may still come from a race with another process.
constexpr int kMostRefusals = 8;

bool IsOutage(const Status& why) {
  return why.code() == StatusCode::kUnavailable || why.code() == StatusCode::kDeadlineExceeded;
}

struct Progress {
  bool began = false;
  size_t changes = 0;
  size_t fewest_steps = SIZE_MAX;
  int refusals = 0;  // since the plan has last become shorter
};

Status Attempt(const Declaration& all, frontend::RootClient& cluster, const ApplyOptions& options,
               Progress* progress) {
  // Users come first, so that no new store is open for a moment.
  Plan plan;
  if (Status s = PlanUsers(all, cluster, options, &plan); !s.ok()) return s;
  if (Status s = PlanSettings(all, cluster, &plan); !s.ok()) return s;
  if (Status s = PlanStores(all, cluster, options, &plan); !s.ok()) return s;
  if (Status s = PlanObjects(all, cluster, &plan); !s.ok()) return s;
  if (plan.size() < progress->fewest_steps) {
    progress->fewest_steps = plan.size();
    progress->refusals = 0;
  }
  for (const Step& step : plan) {
    progress->began = true;
    if (const Status s = options.dry_run ? OkStatus() : step.run(); !s.ok())
      return {s.code(), step.where + ": cannot " + (step.text.empty() ? "set this" : step.text) +
                            ": " + s.message()};
    if (step.text.empty()) continue;
    frontend::Say((options.dry_run ? "would " : "done: ") + step.text);
    ++progress->changes;
  }
  return OkStatus();
}

}  // namespace

Status Apply(const Declaration& all, frontend::RootClient& cluster, const ApplyOptions& options) {
  for (Progress progress;;) {
    const Status s = Attempt(all, cluster, options, &progress);
    if (s.ok() && progress.changes == 0) frontend::Say("nothing to change");
    if (s.ok()) return OkStatus();
    const bool hopeless = s.code() == StatusCode::kUnauthenticated && !progress.began;
    if (hopeless || (!IsOutage(s) && ++progress.refusals == kMostRefusals) || !options.wait(s))
      return {s.code(),
              s.message() + (progress.began
                                 ? ". Earlier changes stay, and a repetition goes on from there"
                                 : ". Nothing was changed")};
  }
}

Status CheckLimit(const Named& thing, size_t count, size_t limit, const std::string& things) {
  if (count <= limit) return OkStatus();
  return Conflict(thing, "a cluster has at most " + std::to_string(limit) + " " + things +
                             "; declare fewer, or remove some that exist");
}

std::string QuotaText(uint64_t bytes) { return bytes == 0 ? "none" : client::SizeCell(bytes).text; }

}  // namespace cairn::declare
