#include "src/objects/check/checks.h"

#include <absl/algorithm/container.h>

#include <optional>
#include <utility>
#include <vector>

#include "src/env/timer.h"
#include "src/objects/block_ranges.h"
#include "src/objects/check/orphan_check.h"
#include "src/objects/check/owner_check.h"
#include "src/objects/manager/audit.h"

namespace cairn::objects {
namespace {

constexpr size_t kMaxChecks = 4;
// With more extents that have lost blocks, a check goes through the objects several times.
constexpr size_t kMostLossesAtOnce = 1 << 18;
constexpr env::Duration kCheckAbandonedAfter = env::seconds(30);
constexpr env::Duration kSurveyTimeout = env::seconds(10);

// Returns the next extents with lost blocks. At the end, `extents` is empty.
env::Routine<Result<AuditOutcomes>> CheckExtents(ManagerContext& context,
                                                 background::Pages& extents, AuditDepth depth,
                                                 diskspb::CheckReport* report) {
  AuditOutcomes losses;
  while (losses.size() < kMostLossesAtOnce) {
    context.Observe();
    co_await extents.Next();
    if (!extents.status().ok()) co_return extents.status();
    if (extents.empty()) break;
    const Result<AuditOutcomes> outcomes = co_await AuditAll(context, extents, depth);
    if (!outcomes.ok()) co_return outcomes.status();
    for (const auto& [number, outcome] : *outcomes) {
      report->set_extents(report->extents() + 1);
      report->set_read_bytes(report->read_bytes() + outcome.read_blocks * kBlockBytes);
      report->set_bad_copies(report->bad_copies() + outcome.bad_copies);
      report->set_partly_read_extents(report->partly_read_extents() + (outcome.unanswered ? 1 : 0));
      report->set_lost_blocks(report->lost_blocks() + CountBlocks(outcome.lost));
      if (!outcome.lost.empty()) losses[number] = outcome;
    }
  }
  co_return losses;
}

// Until a disk has shown its files, no byte counts as lost. One that hangs must not stop the check.
env::Routine<> AwaitSurveys(ManagerContext& context) {
  const auto is_surveyed = [](const pb::NodeRecord& node) {
    return absl::c_all_of(node.disks(), [](const auto& d) { return d.surveyed() == d.turn(); });
  };
  for (const env::Time end = context.now() + kSurveyTimeout; context.now() < end;) {
    context.Observe();
    if (absl::c_all_of(context.nodes(), is_surveyed)) break;
    co_await env::Sleep(context.parts.executor, kSurveyTimeout / 200);
  }
}

env::Routine<Status> CheckAll(ManagerContext& context, diskspb::CheckRequest request,
                              diskspb::CheckReport* report) {
  co_await AwaitSurveys(context);
  if (request.drop_lost() && context.frozen()) {
    co_return Status(StatusCode::kFailedPrecondition,
                     "nothing is dropped until `cairn objects resume`; first mount all old disks, "
                     "and let any refill from a repository end");
  }
  const AuditDepth depth = request.quick() ? AuditDepth::kLastBlock : AuditDepth::kAllCopies;
  background::Pages extents =
      context.Keys(LedgerKey::Extent(0), LedgerKey::Extent(UINT64_MAX), context.Width());
  do {
    const Result<AuditOutcomes> losses = co_await CheckExtents(context, extents, depth, report);
    if (!losses.ok()) co_return losses.status();
    report->clear_owners();
    const Status owners = co_await CheckOwners(context, *losses, request.drop_lost(), report);
    if (!owners.ok()) co_return owners;
  } while (!extents.empty());
  co_return co_await CheckOrphans(context, request.delete_orphans(), report);
}

}  // namespace

struct Checks::Run {
  Run(const Manager::Parts& parts, const diskspb::CheckRequest& request)
      : abandoned(parts.executor), context(parts, {}), check(CheckAll(context, request, &report)) {
    check.Start();
  }

  Result<diskspb::CheckReport> TakeReport() {
    if (check.done() && !check.result().ok()) return check.result();
    report.set_ended(check.done());
    diskspb::CheckReport taken = report;
    report.clear_harmed();
    return taken;
  }

  env::Timer abandoned;
  ManagerContext context;
  diskspb::CheckReport report;
  env::Routine<Status> check;
};

struct Checks::Reading {
  Reading(const Manager::Parts& parts, uint64_t extent)
      : abandoned(parts.executor),
        context(parts, {}),
        audit(Audit(context, extent, AuditDepth::kAllCopies)) {
    context.Observe();
    audit.Start();
  }

  env::Timer abandoned;
  ManagerContext context;
  env::Routine<Result<AuditOutcome>> audit;
};

Checks::Checks(Manager::Parts parts) : parts_(std::move(parts)) {}
Checks::~Checks() = default;

Result<diskspb::CheckReport> Checks::Poll(const diskspb::CheckRequest& request) {
  const uint64_t id = request.id();
  if (request.begins() && !runs_.contains(id)) {
    if (runs_.size() >= kMaxChecks) {
      return Status(StatusCode::kFailedPrecondition, "too many checks run; try again later");
    }
    if (Status s = request.delete_orphans() ? MayDeleteOrphans(parts_) : OkStatus(); !s.ok()) {
      return s;
    }
    runs_[id] = std::make_unique<Run>(parts_, request);
  }
  const auto run = runs_.find(id);
  if (run == runs_.end()) {
    return Status(StatusCode::kAborted, "the member has given the check up; run it again");
  }
  run->second->abandoned.After(kCheckAbandonedAfter, [this, id] { runs_.erase(id); });
  Result<diskspb::CheckReport> report = run->second->TakeReport();
  if (!report.ok() || report->ended()) runs_.erase(run);
  return report;
}

Result<std::optional<AuditOutcome>> Checks::PollExtent(uint64_t check, uint64_t extent) {
  const std::pair id(check, extent);
  std::unique_ptr<Reading>& reading = readings_[id];
  if (reading == nullptr) reading = std::make_unique<Reading>(parts_, extent);
  reading->abandoned.After(kCheckAbandonedAfter, [this, id] { readings_.erase(id); });
  if (!reading->audit.done()) return std::optional<AuditOutcome>();
  const Result<AuditOutcome> outcome = reading->audit.result();
  readings_.erase(id);
  if (!outcome.ok()) return outcome.status();
  return std::optional(*outcome);
}

}  // namespace cairn::objects
