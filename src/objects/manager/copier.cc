#include "src/objects/manager/copier.h"

#include <absl/algorithm/container.h>

#include <algorithm>
#include <optional>

#include "src/base/mutation.h"
#include "src/objects/chain/node_client.h"

namespace cairn::objects {
namespace {

// In the order in which they are asked. The good ones share the load, but a failing disk is spared.
std::vector<Place> SourcesOf(const pb::ExtentRecord& extent, const NodeRecords& nodes) {
  std::vector<pb::Copy> copies = ReadableCopies(extent);
  std::erase_if(copies, [&](const pb::Copy& copy) { return !FindDisk(nodes, copy.disk()).up(); });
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

}  // namespace

void Copier::Begin(uint64_t extent, uint64_t disk, uint64_t replaces) {
  if (!running_.try_emplace(extent, desk_).second) return;
  pb::LedgerCommand command;
  command.mutable_begin_copy()->set_extent(extent);
  command.mutable_begin_copy()->set_disk(disk);
  command.mutable_begin_copy()->set_replaces(replaces);
  desk_.Propose(command, lifetime_.Guard(
                             [this, extent, disk, replaces](const Result<pb::LedgerReply>& reply) {
                               if (!reply.ok() || disk == 0) return End(extent, reply.status());
                               pb::Copy copy;
                               copy.set_disk(disk);
                               copy.set_generation(reply->generation());
                               copy.set_replaces(replaces);
                               FindLive(extent, copy);
                             }));
}

void Copier::FindLive(uint64_t number, const pb::Copy& copy) {
  const std::optional<pb::ExtentRecord> extent = desk_.FindExtent(number);
  if (!extent) return End(number, OkStatus());
  // An upload may still name any block of an extent that is held.
  if (extent->session() != 0) return Pull(number, copy, {{0, extent->blocks()}});
  running_.at(number).ReadLiveBlocks(number,
                                     [this, number, copy](Result<std::vector<BlockRange>> live) {
                                       if (!live.ok()) return End(number, live.status());
                                       Pull(number, copy, *std::move(live));
                                     });
}

void Copier::Pull(uint64_t number, const pb::Copy& copy, std::vector<BlockRange> live) {
  const std::optional<pb::ExtentRecord> extent = desk_.FindExtent(number);
  if (!extent || IsDead(*extent)) return End(number, OkStatus());
  std::vector<Place> sources = SourcesOf(*extent, desk_.nodes());
  if (sources.empty()) return End(number, {StatusCode::kUnavailable, "no copy is up"});
  pb::LedgerCommand command;
  command.mutable_end_copy()->set_extent(number);
  command.mutable_end_copy()->set_disk(copy.disk());
  command.mutable_end_copy()->set_generation(copy.generation());
  // The record says so before the pull begins. So a copy with holes never counts as good.
  const bool partial = absl::c_any_of(extent->copies(), [&](const pb::Copy& recorded) {
    return recorded.disk() == copy.disk() && recorded.generation() == copy.generation() &&
           recorded.partial();
  });
  const bool wants_rest =
      !partial && copy.replaces() == 0 && WantsPartialCopy(*extent, desk_.nodes(), copy.disk());
  auto pulled = lifetime_.Guard([this, number, command, wants_rest,
                                 moves = copy.replaces() != 0](const Status& status) mutable {
    const bool lacks_blocks = wants_rest && status.code() == StatusCode::kDataLoss;
    const bool ignored = MUTATION("objects-failed-move-counts") && moves;
    if (!status.ok() && !lacks_blocks && !ignored) return End(number, status);
    command.mutable_end_copy()->set_lacks_blocks(lacks_blocks);
    desk_.Propose(command, lifetime_.Guard([this, number](const Result<pb::LedgerReply>& reply) {
      End(number, reply.status());
    }));
  });
  desk_.parts.nodes.Pull({number, extent->random()}, PlaceOf(copy, desk_.nodes()),
                         std::move(sources), std::move(live), partial, std::move(pulled));
}

void Copier::End(uint64_t number, const Status& status) {
  running_.erase(number);
  on_ended_(number, status);
}

}  // namespace cairn::objects
