#include "src/objects/manager/mover.h"

#include <absl/algorithm/container.h>

#include <algorithm>
#include <utility>

#include "src/objects/ledger/extent_table.h"
#include "src/objects/manager/audit.h"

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
constexpr int kSpreadsInARepairWait = 4;

// Whether the files of some extent share a machine, although there may be one with fewer.
bool SomeShareAMachine(const ManagerContext& context) {
  const uint32_t machines = CountMachines(context.nodes());
  const auto shares = [machines](const pb::Stripe& spread) {
    return spread.machines() < std::min(spread.disks(), machines);
  };
  return absl::c_any_of(context.state().stripes(), shares) ||
         absl::c_any_of(context.state().spreads(), shares);
}

// A copy that stays until the mover cancels it. A move that is pending while none runs has failed,
// or is a former leader's.
const pb::Copy* FindAbandonedCopy(const ManagerContext& context, const pb::ExtentRecord& extent) {
  const auto found = absl::c_find_if(extent.copies(), [&](const pb::Copy& copy) {
    return IsMove(copy) || (IsLeftOver(extent, copy, context.nodes()) && !context.frozen());
  });
  return found != extent.copies().end() ? &*found : nullptr;
}

// Whether some disk has gained or lost a 64th of its copies' blocks, or of its size in free space.
bool HaveDisksDrifted(const NodeRecords& then, const NodeRecords& now) {
  const auto drifted = [&](const pb::DiskRecord& disk) {
    const pb::DiskRecord* old = FindDisk(then, disk.id()).disk;
    return old == nullptr || old->free_bytes() != disk.free_bytes() ||
           std::max(old->blocks(), disk.blocks()) - std::min(old->blocks(), disk.blocks()) >
               old->blocks() / 64;
  };
  return CountDisks(then) != CountDisks(now) || absl::c_any_of(now, [&](const auto& node) {
           return absl::c_any_of(node.disks(), drifted);
         });
}

}  // namespace

Mover::Mover(ManagerContext& context, background::Runner& runner, const Repairs& repairs)
    : context_(context),
      repairs_(repairs),
      job_(runner, "move copies", "copies", [this](background::Job&) { return Pass(); }) {}

void Mover::NoteChanges() {
  uint64_t last_turn = 0;
  size_t full_disks = 0;
  std::vector<uint64_t> draining;
  for (const pb::NodeRecord& node : context_.nodes()) {
    for (const pb::DiskRecord& disk : node.disks()) {
      last_turn = std::max(last_turn, disk.surveyed());
      full_disks += disk.full() ? 1 : 0;
      if (disk.drain() != pb::DiskRecord::NONE) draining.push_back(disk.id());
    }
  }
  absl::c_sort(draining);
  const bool shared = std::exchange(shares_, SomeShareAMachine(context_));
  if (draining != draining_ || (shares_ && !shared)) {
    stuck_ = false;
    improves_ = false;  // the rest of a pass could take days
  } else if (last_turn == last_turn_ && full_disks == full_disks_) {
    return;
  }
  last_turn_ = last_turn;
  full_disks_ = full_disks;
  draining_ = std::move(draining);
  rest_ = {};
  settled_.reset();
  job_.RunSoon();
}

bool Mover::IsPressing(const MovePlan& plan) const {
  return plan.drains() || (shares_ && plan.MaySpread());
}

// While a disk is away, the others only seem to be too full.
bool Mover::MayImprove(const MovePlan& plan) const {
  return plan.calm() && repairs_.empty() && plan.MayImprove();
}

std::optional<Move> Mover::Choose(const MovePlan& plan, const pb::ExtentRecord& extent) const {
  if (context_.frozen()) return plan.Spread(extent);
  if (const std::optional<Move> move = plan.drains() ? plan.Drain(extent) : std::nullopt) {
    return move;
  }
  if (const std::optional<Move> move = shares_ ? plan.Spread(extent) : std::nullopt) return move;
  return improves_ ? plan.Improve(extent) : std::nullopt;
}

env::Routine<Status> Mover::Pass() {
  // A frozen store would keep the old copies. Only a further machine is worth that.
  if (context_.frozen() && !shares_) co_return OkStatus();
  const MovePlan plan(context_.nodes(), {});
  improves_ = (!IsPressing(plan) || stuck_) && MayImprove(plan);
  // A former leader may have left moves behind.
  if (!IsPressing(plan) && !improves_ && context_.state().moving_copies() == 0)
    co_return OkStatus();

  const env::Routine<env::Duration> moves = IsSettled(plan) ? MoveAmongChanged() : MoveAmongAll();
  const env::Duration read_time = co_await moves;
  co_await running_.AllEnded();

  const MovePlan after(context_.nodes(), {});
  const bool moved = job_.done() > 0;
  stuck_ = IsPressing(after) && !moved;
  const env::Duration wait = context_.options.repair_after;
  env::Duration longest = shares_ ? wait / kSpreadsInARepairWait : kLongestRestInRepairWaits * wait;
  if (after.drains()) longest = kLongestRestOfDrains;
  rest_ = moved ? env::Duration(0) : std::min(4 * rest_ + context_.options.tick, longest);
  job_.PauseFor(moved ? rest_ : rest_ + kRestPerIdlePass * read_time);
  co_return OkStatus();
}

bool Mover::IsSettled(const MovePlan& plan) const {
  return settled_ && !plan.drains() && context_.state().moving_copies() == 0 &&
         (settled_->improves || !improves_) && settled_->frozen == context_.frozen() &&
         !HaveDisksDrifted(settled_->nodes, context_.nodes());
}

env::Routine<env::Duration> Mover::MoveAmongAll() {
  settled_ = Settled{context_.nodes(), improves_, context_.frozen()};
  context_.to_move.Take();
  env::Duration read_time{0};
  for (uint64_t from = 1; from != 0;) {
    const env::Time began = context_.now();
    std::vector<uint64_t> found;
    from = co_await Find(from, &found);
    read_time += context_.now() - began;
    co_await BeginAll(found);
  }
  if (settled_ && !improves_) settled_->improves = false;
  co_return read_time;
}

env::Routine<env::Duration> Mover::MoveAmongChanged() {
  Agenda changed = context_.to_move.Take();
  settled_->improves = improves_;
  env::Duration read_time{0};
  while (settled_) {
    const env::Time began = context_.now();
    Result<std::vector<uint64_t>> found =
        co_await changed.Next(context_.parts.executor, context_.parts.store);
    job_.Note(found.status());
    if (!found.ok()) settled_.reset();
    if (!found.ok() || found->empty()) break;
    const MovePlan plan(context_.nodes(), moves_);
    std::erase_if(*found, [&](uint64_t number) {
      const std::optional<pb::ExtentRecord> extent = context_.FindExtent(number);
      return !extent || !Choose(plan, *extent);
    });
    read_time += context_.now() - began;
    co_await BeginAll(*found);
  }
  co_return read_time;
}

env::Routine<> Mover::BeginAll(const std::vector<uint64_t>& extents) {
  if (!extents.empty()) settled_.reset();
  for (const uint64_t number : extents) {
    while (running_.size() >= context_.Width() || !Begin(number)) co_await running_.OneEnded();
  }
}

env::Routine<uint64_t> Mover::Find(uint64_t from, std::vector<uint64_t>* found) {
  const MovePlan plan(context_.nodes(), moves_);
  improves_ = improves_ && MayImprove(plan);
  if (!improves_ && !IsPressing(plan) && context_.state().moving_copies() <= moves_.size())
    co_return 0;
  pb::ExtentRecord extent;
  size_t count = 0;
  uint64_t next = 0;
  const auto visit = [&](const mvcc::KeyValue& kv) {
    const uint64_t number = LedgerKey::LastNumber(kv.key);
    if (ParseRecord(kv.value, &extent) &&
        (FindAbandonedCopy(context_, extent) != nullptr || Choose(plan, extent))) {
      found->push_back(number);
    }
    if (found->size() == kMovesPlannedAtOnce || ++count == kRecordsForAPlan) next = number + 1;
    return next == 0;
  };
  const LedgerKey first = LedgerKey::Extent(from), end = LedgerKey::Extent(UINT64_MAX);
  const mvcc::RangeSpec range{.keys = {first.view(), end.view()}};
  const Status read =
      co_await background::Scan(context_.parts.executor, context_.parts.store, range, visit);
  job_.Note(read);
  if (!read.ok()) settled_.reset();
  co_return next;
}

bool Mover::Begin(uint64_t number) {
  const std::optional<pb::ExtentRecord> extent = context_.FindExtent(number);
  if (!extent || moves_.contains(number)) return true;
  const MovePlan plan(context_.nodes(), moves_);
  const std::optional<Move> move = Choose(plan, *extent);
  if (move && plan.IsBusy(move->to)) return false;
  // The restored records of a frozen store may not know that a pending move has ended.
  if (move || (!context_.frozen() && FindAbandonedCopy(context_, *extent) != nullptr))
    running_.Start(number, Perform(number, move.value_or(Move())));
  return true;
}

env::Routine<> Mover::Perform(uint64_t number, Move move) {
  if (move.from != 0) {
    moves_[number] = move;
    const Status copied = co_await Copy(number, move);
    copied.ok() ? job_.Advance() : job_.Note(OfExtent(number, copied));
  }
  moves_[number] = {};
  const Status cancelled = co_await CancelAbandonedCopy(number);
  if (!cancelled.ok()) job_.Note(OfExtent(number, cancelled));
  moves_.erase(number);
}

env::Routine<Status> Mover::Copy(uint64_t number, Move move) {
  if (move.to == 0) {
    // It must go on counting as good if the copies that stay need a repair.
    const Status whole = co_await CheckGoodCopies(context_, number);
    if (!whole.ok()) co_return whole;
  }
  co_return co_await CopyExtent(context_, number, move.to, move.from);
}

env::Routine<Status> Mover::CancelAbandonedCopy(uint64_t number) {
  const pb::ExtentRecord extent = context_.FindExtent(number).value_or(pb::ExtentRecord());
  const pb::Copy* copy = FindAbandonedCopy(context_, extent);
  if (copy == nullptr) co_return OkStatus();
  pb::LedgerCommand command;
  command.mutable_end_copy()->set_extent(number);
  command.mutable_end_copy()->set_disk(copy->disk());
  command.mutable_end_copy()->set_generation(copy->generation());
  command.mutable_end_copy()->set_cancels(true);
  co_return co_await context_.Propose(command);
}

}  // namespace cairn::objects
