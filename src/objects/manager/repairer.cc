#include <algorithm>
#include <optional>

#include "src/objects/manager/audit.h"
#include "src/objects/manager/passes.h"
#include "src/objects/stripe.h"

namespace cairn::objects {
namespace {

constexpr size_t kPlannedAtOnce = 64;

// How many extents have fewer good copies than that.
uint64_t CountWeaker(const pb::LedgerState& state, uint32_t good) {
  uint64_t count = 0;
  for (uint32_t fewer = 0; fewer < std::min(good, kMaxCopies); ++fewer)
    count += state.extents(static_cast<int>(fewer));
  for (const pb::Stripe& stripe : state.stripes())
    count += stripe.disks() < good ? stripe.extents() : 0;
  return count;
}

uint32_t MostWantedCopies(const ManagerContext& context) {
  uint32_t most = WantedCopies(context.nodes());
  for (const pb::Stripe& stripe : context.state().stripes())
    most = std::max(most, Scheme::Of(stripe.scheme()).parity + 1);
  return most;
}

env::Routine<> RepairExtent(ManagerContext& context, uint64_t number, background::Job& job) {
  const std::optional<pb::ExtentRecord> extent = context.FindExtent(number);
  const std::optional<uint64_t> disk = extent ? PlanRepair(*extent, context.nodes()) : std::nullopt;
  if (!disk) co_return;
  const Status copied = co_await CopyExtent(context, number, *disk, /*replaces=*/0);
  copied.ok() ? job.Advance() : job.Note(OfExtent(number, copied));
  const auto is_up = [&](const pb::Copy& c) { return FindDisk(context.nodes(), c.disk()).up(); };
  if (copied.code() == StatusCode::kDataLoss &&
      std::ranges::all_of(ReadableCopies(*extent), is_up) && extent->lost().empty() &&
      RecordsLosses(context.state())) {
    const Result<AuditOutcome> audit = co_await Audit(context, number, AuditDepth::kAllCopies);
    job.Note(audit.status());
  }
}

}  // namespace

env::Routine<Status> RepairCopies(ManagerContext& context, Repairs* repairs, background::Job& job) {
  if (MissingCopies(context.state(), context.nodes()) == 0) co_return OkStatus();
  for (uint32_t good = 0; good < MostWantedCopies(context);) {
    const uint64_t weaker = CountWeaker(context.state(), good);
    background::Pages weak =
        context.Keys(LedgerKey::Weak(good, 0), LedgerKey::Weak(good + 1, 0), kPlannedAtOnce);
    do {
      co_await weak.Next();
      for (const auto& record : weak) {
        while (repairs->size() >= context.Width()) co_await repairs->OneEnded();
        const uint64_t number = LedgerKey::LastNumber(record.key);
        repairs->Start(number, RepairExtent(context, number, job));
      }
    } while (!weak.empty() && CountWeaker(context.state(), good) <= weaker);
    job.Note(weak.status());
    // Extents that have become weaker meanwhile go first.
    good = weak.empty() ? good + 1 : 0;
  }
  co_await repairs->AllEnded();
  job.done() > 0 ? job.PauseFor({}) : job.Rest();
  co_return OkStatus();
}

}  // namespace cairn::objects
