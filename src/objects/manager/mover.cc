#include "src/objects/manager/mover.h"

#include <absl/algorithm/container.h>

#include <algorithm>
#include <utility>

#include "src/base/log.h"

namespace cairn::objects {
namespace {

constexpr size_t kMovesPlannedAtOnce = 64;
// The plan is made anew after this many records.
constexpr size_t kRecordsForAPlan = 16384;
// The reads of passes that move nothing take at most a tenth of the time.
constexpr int kRestPerIdlePass = 9;
// An operator waits for a drain.
constexpr env::Duration kLongestRestOfDrains = env::seconds(5);
constexpr int kLongestRestInRepairWaits = 6;

}  // namespace

Mover::Mover(ManagerDesk& desk, const Repairer& repairer)
    : desk_(desk),
      repairer_(repairer),
      copier_(desk, [this](uint64_t extent, const Status& status) { OnCopied(extent, status); }),
      scanner_(desk) {}

void Mover::Tick() {
  NoteChanges();
  // A frozen store would keep the old copies.
  if (pass_ || desk_.frozen() || desk_.now() < next_pass_) return;
  const MovePlan plan(desk_.nodes(), running_);
  const bool improves = (!plan.drains() || drains_are_stuck_) && MayImprove(plan);
  // A former leader may have left moves behind.
  if (!plan.drains() && !improves && desk_.state().moving_copies() == 0) return;
  pass_ = Pass{.improves = improves};
  warned_ = false;
  GoOn();
}

void Mover::NoteChanges() {
  uint64_t last_turn = 0;
  size_t full_disks = 0;
  std::vector<uint64_t> draining;
  for (const pb::NodeRecord& node : desk_.nodes()) {
    for (const pb::DiskRecord& disk : node.disks()) {
      last_turn = std::max(last_turn, disk.surveyed());
      full_disks += disk.full() ? 1 : 0;
      if (disk.drain() != pb::DiskRecord::NONE) draining.push_back(disk.id());
    }
  }
  absl::c_sort(draining);
  if (draining != draining_) {
    drains_are_stuck_ = false;
    if (pass_) pass_->improves = false;  // the rest of it could take days
  } else if (last_turn == last_turn_ && full_disks == full_disks_) {
    return;
  }
  last_turn_ = last_turn;
  full_disks_ = full_disks;
  draining_ = std::move(draining);
  rest_ = {};
  next_pass_ = {};
}

// While a disk is away, the others only seem to be too full.
bool Mover::MayImprove(const MovePlan& plan) const {
  return plan.calm() && !repairer_.busy() && plan.MayImprove();
}

std::optional<Move> Mover::Choose(const MovePlan& plan, const pb::ExtentRecord& extent) const {
  if (const std::optional<Move> move = plan.drains() ? plan.Drain(extent) : std::nullopt) {
    return move;
  }
  return pass_->improves ? plan.Improve(extent) : std::nullopt;
}

void Mover::GoOn() {
  Pass& pass = *pass_;
  while (running_.size() < desk_.Width() && !pass.left.empty() && Begin(pass.left.front())) {
    pass.left.pop_front();
  }
  if (pass.reading || !pass.left.empty()) return;
  if (!pass.read_all) return ReadMore();
  if (running_.empty()) EndPass();
}

void Mover::ReadMore() {
  MovePlan plan(desk_.nodes(), running_);
  pass_->improves = pass_->improves && MayImprove(plan);
  pass_->read_all = true;  // unless the visit stops early
  if (!pass_->improves && !plan.drains() && desk_.state().moving_copies() <= running_.size()) {
    return GoOn();
  }
  pass_->reading = true;
  auto visit = [this, plan = std::move(plan), extent = pb::ExtentRecord(),
                count = size_t{0}](const mvcc::KeyValue& kv) mutable {
    const uint64_t number = LedgerKey::LastNumber(kv.key);
    pass_->from = number + 1;
    if (ParseRecord(kv.value, &extent) &&
        (absl::c_any_of(extent.copies(), IsMove) || Choose(plan, extent))) {
      pass_->left.push_back(number);
    }
    pass_->read_all = pass_->left.size() < kMovesPlannedAtOnce && ++count < kRecordsForAPlan;
    return pass_->read_all;
  };
  scanner_.Read(LedgerKey::Extent(pass_->from).view(), LedgerKey::Extent(UINT64_MAX).view(),
                std::move(visit), [this, began = desk_.now()](const Status&) {
                  pass_->read_time += desk_.now() - began;
                  pass_->reading = false;
                  GoOn();
                });
}

bool Mover::Begin(uint64_t number) {
  const std::optional<pb::ExtentRecord> extent = desk_.FindExtent(number);
  if (!extent || running_.contains(number) || MaybeCancel(number, *extent)) return true;
  const MovePlan plan(desk_.nodes(), running_);
  const std::optional<Move> move = desk_.frozen() ? std::nullopt : Choose(plan, *extent);
  if (!move) return true;
  if (plan.IsBusy(move->to)) return false;
  running_[number] = *move;
  if (move->to == 0) {
    AuditAndDrop(number, move->from);
  } else {
    copier_.Begin(number, move->to, move->from);
  }
  return true;
}

// No successor pulls the blocks, and the copies that stay may have rotted since the last scrub.
void Mover::AuditAndDrop(uint64_t number, uint64_t disk) {
  const auto drop = [this, number, disk](const Result<Audit::Outcome>& outcome) {
    audits_.erase(number);
    if (!outcome.ok()) return OnCopied(number, outcome.status());
    if (outcome->unanswered || outcome->bad_copies > 0) {
      return OnCopied(number, {StatusCode::kUnavailable, "a copy is damaged, or does not answer"});
    }
    copier_.Begin(number, /*disk=*/0, /*replaces=*/disk);
  };
  audits_.try_emplace(number, desk_, number, Audit::Depth::kGoodCopies, drop);
}

bool Mover::MaybeCancel(uint64_t number, const pb::ExtentRecord& extent) {
  const auto copy = absl::c_find_if(extent.copies(), IsMove);
  if (copy == extent.copies().end()) return false;
  pb::LedgerCommand command;
  command.mutable_end_copy()->set_extent(number);
  command.mutable_end_copy()->set_disk(copy->disk());
  command.mutable_end_copy()->set_generation(copy->generation());
  command.mutable_end_copy()->set_cancels(true);
  running_[number] = {};
  desk_.Propose(command, lifetime_.Guard([this, number](const Result<pb::LedgerReply>&) {
    running_.erase(number);
    GoOn();
  }));
  return true;
}

void Mover::OnCopied(uint64_t number, const Status& status) {
  running_.erase(number);
  pass_->moved |= status.ok();
  if (!status.ok()) {
    if (!std::exchange(warned_, true)) {
      log::Warn("a copy could not be moved yet", {{"extent", number}, {"error", status}});
    }
    if (const auto extent = desk_.FindExtent(number)) MaybeCancel(number, *extent);
  }
  GoOn();
}

void Mover::EndPass() {
  const Pass pass = *std::exchange(pass_, std::nullopt);
  const bool drains = MovePlan(desk_.nodes(), {}).drains();
  drains_are_stuck_ = drains && !pass.moved;
  const env::Duration longest =
      drains ? kLongestRestOfDrains : kLongestRestInRepairWaits * desk_.options.repair_after;
  rest_ = pass.moved ? env::Duration(0) : std::min(4 * rest_ + desk_.options.tick, longest);
  next_pass_ = desk_.now();
  if (!pass.moved) next_pass_ = next_pass_ + rest_ + kRestPerIdlePass * pass.read_time;
}

}  // namespace cairn::objects
