#include "src/objects/manager/scrubber.h"

#include <algorithm>

namespace cairn::objects {
namespace {

// A small store is read sooner than it must be.
constexpr env::Duration kLongestScrubGap = env::seconds(60);

}  // namespace

void Scrubber::Tick() {
  const int64_t interval_ms = desk_.options.scrub_interval / env::milliseconds(1);
  const pb::ScrubRecord& last = desk_.state().scrub();
  // A leader's clock may have been far ahead.
  const int64_t age_ms = desk_.unix_ms() - last.began_ms();
  const bool due = last.next() != 0 || last.pass() == 0 || std::max(age_ms, -age_ms) >= interval_ms;
  if (interval_ms == 0 || !due || desk_.now() < next_batch_ || !timer_.MaybeBegin()) return;
  record_ = last;
  if (record_.next() == 0) {
    record_.set_pass(record_.pass() + 1);
    record_.set_began_ms(desk_.unix_ms());
    record_.set_next(1);
    record_.set_end(desk_.state().last_id() + 1);
    record_.set_extents(0);
  }
  BeginBatch();
}

void Scrubber::BeginBatch() {
  uint64_t extents = 1;
  for (const uint64_t count : desk_.state().extents()) extents += count;
  const size_t width = desk_.Width();
  const env::Duration gap = desk_.options.scrub_interval / 2 / static_cast<int64_t>(extents);
  next_batch_ = desk_.now() + std::min(gap, kLongestScrubGap) * static_cast<int64_t>(width);
  scanner_.ReadKeys(LedgerKey::Extent(record_.next()), LedgerKey::Extent(record_.end()), width,
                    [this, width](const Result<std::vector<std::string>>& keys) {
                      failed_ = !keys.ok();
                      if (failed_) return EndBatch();
                      const bool last = keys->size() < width;
                      record_.set_next(last ? 0 : LedgerKey::LastNumber(keys->back()) + 1);
                      record_.set_extents(record_.extents() + keys->size());
                      AuditAll(*keys);
                    });
}

void Scrubber::AuditAll(const std::vector<std::string>& keys) {
  if (keys.empty()) return EndBatch();
  for (const std::string& key : keys) {
    const uint64_t number = LedgerKey::LastNumber(key);
    audits_.try_emplace(number, desk_, number, Audit::Depth::kGoodCopies,
                        [this, number](const Result<Audit::Outcome>& outcome) {
                          failed_ |= !outcome.ok();
                          audits_.erase(number);
                          if (audits_.empty()) EndBatch();
                        });
  }
}

void Scrubber::EndBatch() {
  if (failed_) return timer_.End(/*failed=*/true);
  if (record_.next() == 0) record_.set_ended_ms(desk_.unix_ms());
  pb::LedgerCommand command;
  *command.mutable_scrubbed() = record_;
  desk_.Propose(command, lifetime_.Guard([this](const Result<pb::LedgerReply>& reply) {
    if (!reply.ok()) return timer_.End(/*failed=*/true);
    // Ticks alone would make a short interval longer.
    if (record_.next() != 0 && next_batch_ < desk_.now() + desk_.options.tick) return BeginBatch();
    timer_.EndEagerly();
  }));
}

}  // namespace cairn::objects
