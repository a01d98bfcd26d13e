#include "src/objects/manager/audit.h"

#include <absl/algorithm/container.h>

#include <utility>

#include "src/base/log.h"
#include "src/objects/block_ranges.h"
#include "src/objects/chain/node_client.h"
#include "src/objects/ledger/ledger.h"

namespace cairn::objects {
namespace {

// New copies may come while the old ones are read.
constexpr int kAuditAttempts = 4;

bool IsSameCopy(const pb::Copy& a, const pb::Copy& b) {
  return a.disk() == b.disk() && a.generation() == b.generation();
}

}  // namespace

Audit::Audit(ManagerDesk& desk, uint64_t extent, Depth depth, Done done)
    : desk_(desk), number_(extent), depth_(depth), done_(std::move(done)), scanner_(desk) {
  Begin();
}

void Audit::Begin() {
  ++attempts_;
  outcome_.unanswered = false;
  outcome_.lost.clear();
  scanner_.ReadLiveBlocks(number_, [this](Result<std::vector<BlockRange>> live) {
    const std::optional<pb::ExtentRecord> extent = desk_.FindExtent(number_);
    if (!live.ok() || live->empty() || !extent) return End(live.status());
    if (depth_ == Depth::kLastBlock && GoodCopies(*extent) == 0) depth_ = Depth::kAllCopies;
    if (depth_ == Depth::kLastBlock) *live = {{live->back().end - 1, live->back().end}};
    Verify(*extent, *live);
  });
}

void Audit::Verify(const pb::ExtentRecord& extent, const std::vector<BlockRange>& blocks) {
  asked_.clear();
  open_orders_ = 1;
  for (const pb::Copy& copy : ReadableCopies(extent)) {
    if (depth_ == Depth::kGoodCopies && copy.state() != pb::Copy::GOOD) continue;
    asked_.push_back({copy, std::nullopt});
    if (!FindDisk(desk_.nodes(), copy.disk()).up()) continue;
    ++open_orders_;
    auto note = [this, i = asked_.size() - 1,
                 count = CountBlocks(blocks)](Result<std::vector<BlockRange>> bad) {
      if (bad.ok()) {
        asked_[i].bad = *std::move(bad);
        outcome_.read_blocks += count;
      }
      OnVerified();
    };
    desk_.parts.nodes.Verify({number_, extent.random()}, PlaceOf(copy, desk_.nodes()), blocks,
                             lifetime_.Guard(note));
  }
  OnVerified();
}

// Blocks may have been freed since they were looked up. Their references went first, so a fresh
// read shows that, even on a member that has just lost its leadership.
void Audit::OnVerified() {
  if (--open_orders_ > 0) return;
  outcome_.unanswered = absl::c_any_of(asked_, [](const Asked& one) { return !one.bad; });
  const bool answered =
      absl::c_any_of(asked_, [](const Asked& one) { return one.bad.has_value(); });
  const bool damage =
      absl::c_any_of(asked_, [](const Asked& one) { return one.bad && !one.bad->empty(); });
  if (!damage && (answered || depth_ == Depth::kGoodCopies)) return End(OkStatus());
  if (depth_ == Depth::kLastBlock) {
    depth_ = Depth::kAllCopies;
    return Begin();
  }
  desk_.parts.catch_up(lifetime_.Guard([this](const Status& fresh) {
    if (!fresh.ok()) return End(fresh);
    scanner_.ReadLiveBlocks(number_, [this](const Result<std::vector<BlockRange>>& live) {
      live.ok() ? Judge(*live) : End(live.status());
    });
  }));
}

void Audit::Judge(const std::vector<BlockRange>& live) {
  const std::optional<pb::ExtentRecord> extent = desk_.FindExtent(number_);
  if (!extent) return End(OkStatus());
  outcome_.lost = live;
  for (const Asked& one : asked_) {
    if (!one.bad) continue;
    const std::vector<BlockRange> bad = CommonBlocks(*one.bad, live);
    outcome_.lost = CommonBlocks(outcome_.lost, bad);
    const auto counts = [&](const pb::Copy& copy) {
      return IsSameCopy(copy, one.copy) && copy.state() == pb::Copy::GOOD;
    };
    if (bad.empty() || absl::c_none_of(extent->copies(), counts)) continue;
    const CopyId id{{number_, extent->random()}, one.copy.generation()};
    reports_.push_back(DamageCommand(id, DiskId(one.copy.disk())));
    reports_.back().mutable_damage()->set_blocks(CountBlocks(bad));
    ++outcome_.bad_copies;
    log::Warn(
        "a copy of an extent has bad blocks",
        {{"extent", number_}, {"disk", log::Hex(one.copy.disk())}, {"blocks", CountBlocks(bad)}});
  }
  const bool asked_all = absl::c_all_of(ReadableCopies(*extent), [&](const pb::Copy& copy) {
    return absl::c_any_of(asked_, [&](const Asked& one) { return IsSameCopy(one.copy, copy); });
  });
  outcome_.unanswered |= !asked_all;
  if (asked_all || outcome_.lost.empty() || depth_ == Depth::kGoodCopies)
    attempts_ = kAuditAttempts;
  ReportNext();
}

void Audit::ReportNext() {
  if (reports_.empty()) return attempts_ < kAuditAttempts ? Begin() : End(OkStatus());
  desk_.Propose(reports_.back(), lifetime_.Guard([this](const Result<pb::LedgerReply>& reply) {
    reports_.pop_back();
    reply.ok() ? ReportNext() : End(reply.status());
  }));
}

void Audit::End(const Status& status) {
  std::exchange(done_, nullptr)(status.ok() ? Result<Outcome>(std::move(outcome_)) : status);
}

}  // namespace cairn::objects
