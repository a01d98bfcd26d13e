#include <absl/algorithm/container.h>

#include <algorithm>
#include <optional>
#include <span>
#include <utility>

#include "src/base/mutation.h"
#include "src/objects/block_ranges.h"
#include "src/objects/chain/node_client.h"
#include "src/objects/ledger/extent_table.h"
#include "src/objects/ledger/stripes.h"
#include "src/objects/ledger/unswept.h"
#include "src/objects/manager/audit.h"
#include "src/objects/manager/passes.h"

namespace cairn::objects {
namespace {

constexpr size_t kCollectedAtOnce = 16;

// This includes what a failed chain wrote beyond the seal.
std::vector<BlockRange> DeadBlocks(const pb::ExtentRecord& extent, const pb::Copy& copy,
                                   const std::vector<BlockRange>& live) {
  const BlockRange all{0, kExtentBlocks};
  if (!MayPunch(extent, copy)) return {};
  if (MUTATION("objects-half-live-column-punched"))
    return ColumnsOf(FragmentOf(copy).scheme, BlocksWithout({&all, 1}, live));
  return BlocksWithout({&all, 1}, KeptBlocks(extent, copy, live));
}

// The holes that have a block of `fresh`. Each is whole, because a file system may free only larger
// units than blocks.
std::vector<BlockRange> HolesWith(std::vector<BlockRange> holes,
                                  std::span<const BlockRange> fresh) {
  std::erase_if(holes, [&](BlockRange hole) {
    const auto next = std::ranges::upper_bound(fresh, hole.begin, {}, &BlockRange::end);
    return next == fresh.end() || next->begin >= hole.end;
  });
  return holes;
}

// The blocks that earlier collections may have left on the disks.
std::vector<BlockRange> UnfreedBlocks(const pb::ExtentRecord& extent,
                                      const std::vector<BlockRange>& live) {
  const BlockRange all{0, kExtentBlocks};
  const std::vector<BlockRange> dead = BlocksWithout({&all, 1}, live);
  return BlocksWithout({&all, 1}, BlocksWithout(dead, UnsweptBlocks(extent)));
}

bool IsDropped(const pb::Copy& copy) { return copy.state() == pb::Copy::DROPPED; }

// Has the good copies read if the ledger would answer `item` by dropping another copy, and none is
// known to be whole. After an error, the item must not be sent.
env::Routine<Status> CheckBeforeDrop(ManagerContext& context, const pb::ExtentRecord& extent,
                                     pb::LedgerCommand::Collected::Item& item) {
  const auto answered = std::ranges::count(item.confirmed(), pb::Copy::GOOD, &pb::Copy::state);
  if (!NeedsReadBeforeDrop(extent, context.nodes())) {
    context.whole.Forget(item.extent());
  } else if (context.whole.HasGoodCopyOf(item.extent(), extent)) {
    co_return OkStatus();
  } else if (std::cmp_equal(answered, GoodCopies(extent))) {
    co_return co_await CheckGoodCopies(context, item.extent());
  }
  item.set_unread(true);
  co_return OkStatus();
}

// Nothing: the extent must be tried again.
using Collected = std::optional<pb::LedgerCommand::Collected::Item>;

env::Routine<Collected> FreeDeadBlocks(ManagerContext& context, uint64_t number,
                                       pb::ExtentRecord extent, std::vector<BlockRange> live,
                                       background::Job& job) {
  struct Order {
    const pb::Copy* copy;
    bool sound;  // its disk is not drained
    env::Future<Status> done = {};
  };
  std::vector<Order> orders;
  const ExtentId id{number, extent.random()};
  for (const pb::Copy& copy : extent.copies()) {
    const FoundDisk found = FindDisk(context.nodes(), copy.disk());
    if (copy.state() == pb::Copy::PENDING || !found.up()) continue;
    orders.push_back({&copy, found.disk->drain() == pb::DiskRecord::NONE});
    const Place place = PlaceOf(copy, context.nodes());
    if (IsDropped(copy)) {
      context.parts.nodes.Delete(id, place, orders.back().done.Setter());
    } else {
      std::vector<BlockRange> holes = DeadBlocks(extent, copy, live);
      if (extent.unswept_parts() != 0) {
        const auto old = DeadBlocks(extent, copy, UnfreedBlocks(extent, live));
        holes = HolesWith(holes, BlocksWithout(holes, old));
      }
      context.parts.nodes.Punch(id, place, std::move(holes), orders.back().done.Setter());
    }
  }
  pb::LedgerCommand::Collected::Item item;
  item.set_extent(number);
  item.set_queued(extent.queued());
  item.set_removed_bytes(extent.removed_bytes());
  item.set_live_blocks(CountBlocks(live));
  if (extent.has_stripe()) item.set_fragment_blocks(FragmentBlocksOf(LayoutOf(extent), live));
  bool failed = false;
  for (const Order& order : orders) {
    const Status status = co_await order.done;
    job.Note(status);
    if (status.ok()) *item.add_confirmed() = *order.copy;
    failed |= !status.ok() && order.sound;
  }
  if (failed && absl::c_none_of(item.confirmed(), IsDropped)) co_return std::nullopt;
  const Status checked = co_await CheckBeforeDrop(context, extent, item);
  if (checked.ok()) co_return item;
  job.Note(OfExtent(number, checked));
  co_return std::nullopt;
}

// It goes through an index in batches: orders to the disks, and then one command.
env::Routine<Status> CollectIndexed(ManagerContext& context, LedgerKey (*key_of)(uint64_t),
                                    background::Job& job) {
  job.Rest();
  background::Pages queue = context.Keys(key_of(0), key_of(UINT64_MAX), kCollectedAtOnce);
  for (;;) {
    co_await queue.Next();
    if (queue.empty() || context.frozen()) co_return queue.status();
    std::vector<env::Routine<Collected>> batch;
    for (const auto& queued : queue) {
      // The record is read before the references. From its release on, no block of it becomes live.
      const uint64_t number = LedgerKey::LastNumber(queued.key);
      const std::optional<pb::ExtentRecord> extent = context.FindExtent(number);
      if (!extent || (extent->session() != 0 && !MUTATION("objects-free-while-held"))) continue;
      Result<std::vector<BlockRange>> live = std::vector<BlockRange>();
      if (!IsDead(*extent)) live = co_await context.ReadLiveBlocks(number);
      job.Note(live.status());
      // A packing that has begun meanwhile may cover blocks that have died since.
      const std::optional<pb::ExtentRecord> later = context.FindExtent(number);
      if (!later || later->generation() != extent->generation()) continue;
      if (live.ok())
        batch.emplace_back(FreeDeadBlocks(context, number, *extent, *live, job)).Start();
    }
    pb::LedgerCommand command;
    for (const env::Routine<Collected>& extent : batch) {
      Collected item = co_await extent;
      if (item) *command.mutable_collected()->add_items() = *std::move(item);
    }
    if (!command.has_collected()) continue;
    const Status recorded = co_await context.Propose(command);
    for (const auto& item : command.collected().items()) {
      context.to_code.Add(item.extent());
      context.to_move.Add(item.extent());
    }
    if (!recorded.ok()) co_return recorded;
    job.Advance(static_cast<uint64_t>(command.collected().items_size()));
  }
}

bool HasAFullDisk(const pb::NodeRecord& node) {
  return absl::c_any_of(node.disks(), [](const pb::DiskRecord& disk) {
    return disk.state() == pb::DiskRecord::UP && disk.full();
  });
}

}  // namespace

env::Routine<Status> CollectGarbage(ManagerContext& context, background::Job& job) {
  if (context.state().queued_extents() == 0 || context.frozen()) co_return OkStatus();
  co_return co_await CollectIndexed(context, LedgerKey::Queued, job);
}

env::Routine<Status> SweepGarbage(ManagerContext& context, background::Job& job) {
  const bool due = context.now() - context.swept >= context.options.sweep_interval ||
                   absl::c_any_of(context.nodes(), HasAFullDisk);
  if (!due || context.frozen()) co_return OkStatus();
  const Status swept = co_await CollectIndexed(context, LedgerKey::Unswept, job);
  if (swept.ok()) context.swept = context.now();
  co_return swept;
}

}  // namespace cairn::objects
