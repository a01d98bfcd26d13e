#include <absl/algorithm/container.h>

#include <algorithm>
#include <optional>

#include "src/base/mutation.h"
#include "src/objects/chain/node_client.h"
#include "src/objects/ledger/stripes.h"
#include "src/objects/manager/passes.h"

namespace cairn::objects {

// The good ones share the load, but a failing disk is spared.
std::vector<Place> SourcesOf(const pb::ExtentRecord& extent, uint32_t generation,
                             const NodeRecords& nodes) {
  std::vector<pb::Copy> copies = ReadableCopies(extent);
  std::erase_if(copies, [&](const pb::Copy& copy) {
    // Another stripe of the extent has other fillers, and so other parity.
    const bool foreign = copy.stray() || FragmentOf(copy).scheme != SchemeOf(extent);
    return !FindDisk(nodes, copy.disk()).up() || (IsFragment(generation) && foreign);
  });
  const auto others = absl::c_stable_partition(copies, [&](const pb::Copy& copy) {
    return copy.state() == pb::Copy::GOOD &&
           FindDisk(nodes, copy.disk()).disk->drain() != pb::DiskRecord::FAILING;
  });
  if (const auto best = static_cast<uint64_t>(others - copies.begin()); best > 1) {
    std::rotate(copies.begin(), copies.begin() + static_cast<int>(extent.random() % best), others);
  }
  std::vector<Place> sources;
  sources.reserve(copies.size());
  for (const pb::Copy& copy : copies) sources.push_back(PlaceOf(copy, nodes));
  return sources;
}

namespace {

// A frozen store would not get the room of partial copies back. They are worth it only once the
// refill has made one itself, because the repository lacks blocks too.
bool AwaitsRefill(const ManagerContext& context, uint64_t number, const pb::ExtentRecord& extent) {
  return context.frozen() && context.has_marked_old_disks() &&
         number < context.state().old_extents_end() &&
         std::ranges::none_of(extent.copies(), &pb::Copy::partial);
}

// Unless `first_try`, the disk may have the file already, and then confirms it without reading it.
env::Routine<Status> PullCopy(ManagerContext& context, uint64_t number, const pb::Copy& copy,
                              std::vector<BlockRange> live, bool first_try) {
  const std::optional<pb::ExtentRecord> extent = context.FindExtent(number);
  if (!extent || IsDead(*extent)) co_return OkStatus();
  std::vector<Place> sources = SourcesOf(*extent, copy.generation(), context.nodes());
  if (sources.empty()) co_return Status(StatusCode::kUnavailable, "no copy is up");
  // The record says so before the pull begins. So a copy with holes never counts as good.
  const bool partial = absl::c_any_of(extent->copies(), [&](const pb::Copy& recorded) {
    return recorded.disk() == copy.disk() && recorded.generation() == copy.generation() &&
           recorded.partial();
  });
  const bool moves = copy.replaces() != 0;
  const bool wants_rest = !partial && !moves && !AwaitsRefill(context, number, *extent) &&
                          !IsFragment(copy.generation()) &&
                          WantsPartialCopy(*extent, context.nodes(), copy.disk());
  const PullManner manner{.partial = partial, .urgent = !moves && GoodCopies(*extent) <= 1};
  MakeOrder order{{number, extent->random()},
                  {PlaceOf(copy, context.nodes())},
                  std::move(sources),
                  std::move(live),
                  manner};
  if (IsFragment(copy.generation())) order.cover = extent->packing().cover();
  const env::Future<MakeOutcome> pull;
  context.parts.nodes.Make(std::move(order), pull.Setter());
  const MakeOutcome made = co_await pull;
  const Status& pulled = made.status;
  context.refusals.Note(FindDisk(context.nodes(), copy.disk()), BlocksOfEachCopy(*extent), pulled,
                        context.now());
  const bool lacks_blocks = wants_rest && pulled.code() == StatusCode::kDataLoss;
  const bool ignored = MUTATION("objects-failed-move-counts") && moves;
  if (!pulled.ok() && !lacks_blocks && !ignored) co_return pulled;
  if (first_try && !lacks_blocks)
    context.whole.Note(number, copy.disk(), copy.generation(), context.now());
  pb::LedgerCommand command;
  command.mutable_end_copy()->set_extent(number);
  command.mutable_end_copy()->set_disk(copy.disk());
  command.mutable_end_copy()->set_generation(copy.generation());
  command.mutable_end_copy()->set_lacks_blocks(lacks_blocks);
  co_return co_await context.Propose(command);
}

}  // namespace

env::Routine<Status> CopyExtent(ManagerContext& context, uint64_t number, uint64_t disk,
                                uint64_t replaces) {
  pb::LedgerCommand command;
  command.mutable_begin_copy()->set_extent(number);
  command.mutable_begin_copy()->set_disk(disk);
  command.mutable_begin_copy()->set_replaces(replaces);
  const std::optional<pb::ExtentRecord> before = context.FindExtent(number);
  if (before && replaces == 0) {
    const Fragment lacking = Fragment::Of(FragmentToRepair(*before, context.nodes()));
    if (lacking.scheme.coded())
      command.mutable_begin_copy()->set_fragment(FragmentAt(*before, lacking.index).bits());
  }
  pb::LedgerReply reply;
  const Status begun = co_await context.Propose(command, &reply);
  const std::optional<pb::ExtentRecord> extent = context.FindExtent(number);
  if (!begun.ok() || disk == 0 || !extent) co_return begun;
  // An upload may still name any block of an extent that is held.
  Result<std::vector<BlockRange>> live = std::vector(1, BlockRange{0, extent->blocks()});
  if (extent->session() == 0) live = co_await context.ReadLiveBlocks(number);
  if (!live.ok()) co_return live.status();
  pb::Copy copy;
  copy.set_disk(disk);
  copy.set_generation(reply.generation());
  copy.set_replaces(replaces);
  const bool first_try = before && SerialOf(copy.generation()) > before->generation();
  co_return co_await PullCopy(context, number, copy, *std::move(live), first_try);
}

}  // namespace cairn::objects
