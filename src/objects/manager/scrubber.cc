#include <algorithm>

#include "src/objects/manager/audit.h"
#include "src/objects/manager/passes.h"

namespace cairn::objects {
namespace {

// A small store is read sooner than it must be.
constexpr env::Duration kLongestScrubGap = env::seconds(60);

bool IsScrubDue(const ManagerContext& context) {
  const int64_t interval_ms = context.options.scrub_interval / env::milliseconds(1);
  const pb::ScrubRecord& last = context.state().scrub();
  // A leader's clock may have been far ahead.
  const int64_t age_ms = context.unix_ms() - last.began_ms();
  return interval_ms != 0 &&
         (last.next() != 0 || last.pass() == 0 || std::max(age_ms, -age_ms) >= interval_ms);
}

env::Duration ScrubTimeOfAnExtent(const ManagerContext& context) {
  uint64_t extents = 1;
  for (const uint64_t count : context.state().extents()) extents += count;
  return std::min(context.options.scrub_interval / 2 / static_cast<int64_t>(extents),
                  kLongestScrubGap);
}

}  // namespace

env::Routine<Status> ScrubCopies(ManagerContext& context, background::Job& job) {
  if (!IsScrubDue(context)) co_return OkStatus();
  pb::LedgerCommand command;
  pb::ScrubRecord& record = *command.mutable_scrubbed() = context.state().scrub();
  if (record.next() == 0) {
    record.set_pass(record.pass() + 1);
    record.set_began_ms(context.unix_ms());
    record.set_next(1);
    record.set_end(context.state().last_id() + 1);
    record.set_extents(0);
  }
  for (;;) {
    const size_t width = context.Width();
    const env::Duration gap = ScrubTimeOfAnExtent(context) * static_cast<int64_t>(width);
    const env::Time next_batch = context.now() + gap;
    job.PauseFor(gap);
    background::Pages batch =
        context.Keys(LedgerKey::Extent(record.next()), LedgerKey::Extent(record.end()), width);
    co_await batch.Next();
    if (!batch.status().ok()) co_return batch.status();
    const Result<AuditOutcomes> audits = co_await AuditAll(context, batch, AuditDepth::kGoodCopies);
    if (!audits.ok()) co_return audits.status();
    record.set_next(batch.size() < width ? 0 : LedgerKey::LastNumber(batch.back().key) + 1);
    record.set_extents(record.extents() + batch.size());
    // The coder hears nothing of an extent that a former leader has collected late.
    for (const auto& read : batch) context.to_code.Add(LedgerKey::LastNumber(read.key));
    if (record.next() == 0) record.set_ended_ms(context.unix_ms());
    const Status recorded = co_await context.Propose(command);
    job.Advance(batch.size());
    // Ticks alone would make a short interval longer.
    if (!recorded.ok() || record.next() == 0 || next_batch >= context.now() + context.options.tick)
      co_return recorded;
  }
}

}  // namespace cairn::objects
