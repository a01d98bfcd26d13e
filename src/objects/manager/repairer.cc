#include <algorithm>
#include <optional>
#include <vector>

#include "src/base/log.h"
#include "src/objects/ledger/following.h"
#include "src/objects/manager/audit.h"
#include "src/objects/manager/passes.h"
#include "src/objects/stripe.h"

namespace cairn::objects {
namespace {

constexpr size_t kPlannedAtOnce = 64;
constexpr int kTargetsInAPass = 4;  // for one extent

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

std::vector<uint64_t> DisksToAvoid(const ManagerContext& context, const pb::ExtentRecord& extent) {
  std::vector<uint64_t> disks = context.refusals.Avoided(BlocksOfEachCopy(extent), context.now());
  if (!context.frozen() || GoodCopies(extent) <= 1) return disks;
  // A frozen store gets no room back, and needs its reserve for coding once it resumes.
  for (const pb::NodeRecord& node : context.nodes()) {
    for (const pb::DiskRecord& disk : node.disks()) {
      if (disk.full()) disks.push_back(disk.id());
    }
  }
  return disks;
}

env::Routine<> RepairExtent(ManagerContext& context, uint64_t number, background::Job& job) {
  std::optional<pb::ExtentRecord> extent;
  Status copied;
  for (int target = 0; target < kTargetsInAPass; ++target) {
    extent = context.FindExtent(number);
    // In a standby, only the refill has the blocks that all copies lack.
    if (extent && GoodCopies(*extent) == 0 && follow::Read(context.parts.store)) co_return;
    const std::optional<uint64_t> disk =
        extent ? PlanRepair(*extent, context.nodes(), DisksToAvoid(context, *extent))
               : std::nullopt;
    if (!disk) co_return;
    copied = co_await CopyExtent(context, number, *disk, /*replaces=*/0);
    copied.ok() ? job.Advance() : job.Note(OfExtent(number, copied));
    if (copied.ok() || std::ranges::count(DisksToAvoid(context, *extent), *disk) == 0) break;
  }
  const auto is_up = [&](const pb::Copy& c) { return FindDisk(context.nodes(), c.disk()).up(); };
  if (copied.code() == StatusCode::kDataLoss &&
      std::ranges::all_of(ReadableCopies(*extent), is_up) && extent->lost().empty()) {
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
        // One for each disk, since a repair reads from k others.
        while (repairs->size() >= 2 * context.Width()) co_await repairs->OneEnded();
        const uint64_t number = LedgerKey::LastNumber(record.key);
        repairs->Start(number, RepairExtent(context, number, job));
      }
    } while (!weak.empty() && CountWeaker(context.state(), good) <= weaker);
    job.Note(weak.status());
    // Extents that have become weaker meanwhile go first.
    good = weak.empty() ? good + 1 : 0;
  }
  co_await repairs->AllEnded();
  if (job.done() > 0)
    log::Info("missing copies of extents were made again", {{"copies", job.done()}});
  job.done() > 0 ? job.PauseFor({}) : job.Rest();
  co_return OkStatus();
}

}  // namespace cairn::objects
