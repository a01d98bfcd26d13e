#include "sim/disks/layout.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "src/objects/ledger/placement.h"

namespace cairn::sim::fleet {
namespace {

namespace pb = objects::pb;
using objects::FoundDisk;

template <class Field>
size_t CountDifferent(const std::vector<FoundDisk>& disks, Field field) {
  std::set<std::string> values;
  for (const FoundDisk disk : disks) values.insert((disk.node->*field)());
  return values.size();
}

// All simulated disks have the same size.
std::string BetterMove(const std::vector<FoundDisk>& holders, FoundDisk to, uint64_t blocks) {
  const size_t zones = CountDifferent(holders, &pb::NodeRecord::zone);
  for (size_t i = 0; i < holders.size(); ++i) {
    std::vector<FoundDisk> after = holders;
    const uint64_t fuller = std::exchange(after[i], to).disk->blocks(), emptier = to.disk->blocks();
    if (CountDifferent(after, &pb::NodeRecord::name) < holders.size()) continue;
    const size_t zones_after = CountDifferent(after, &pb::NodeRecord::zone);
    if (zones_after > zones) return "a further zone";
    if (zones_after == zones && fuller > emptier + 2 * blocks && 5 * fuller > 6 * emptier) {
      return fmt::format("{} blocks instead of {}", emptier, fuller);
    }
  }
  return "";
}

}  // namespace

std::string EarlyDrop(const bucket::Records& records) {
  for (const auto& [number, extent] : records.extents) {
    const auto move = std::ranges::find_if(extent.copies(), objects::IsMove);
    if (move == extent.copies().end() || objects::GoodCopies(extent) >= objects::kMaxCopies)
      continue;
    bool dropped = false, kept = false;
    for (const pb::Copy& copy : extent.copies()) {
      if (copy.disk() != move->replaces()) continue;
      (copy.state() == pb::Copy::DROPPED ? dropped : kept) = true;
    }
    if (dropped && !kept) return fmt::format("extent {} gave up a copy before its move", number);
  }
  return "";
}

std::string Misplaced(const bucket::Records& records) {
  const objects::NodeRecords& nodes = records.figures.nodes;
  std::vector<FoundDisk> takers;
  for (const pb::NodeRecord& node : nodes) {
    for (const pb::DiskRecord& disk : node.disks()) {
      if (disk.drain() == pb::DiskRecord::ORDERED && disk.copies() > 0) {
        return fmt::format("the drain of {} on {} does not end", disk.path(), node.name());
      }
      const FoundDisk found{&node, &disk};
      if (disk.drain() == pb::DiskRecord::NONE && found.up()) takers.push_back(found);
    }
  }
  for (const auto& [number, extent] : records.extents) {
    if (extent.references() == 0) continue;
    std::vector<FoundDisk> holders;
    for (const pb::Copy& copy : extent.copies()) {
      holders.push_back(objects::FindDisk(nodes, copy.disk()));
    }
    for (const FoundDisk to : takers) {
      const std::string gain = BetterMove(holders, to, extent.live_blocks());
      if (gain.empty()) continue;
      return fmt::format("a copy of extent {} should be on {} of {}, which has {}", number,
                         to.disk->path(), to.node->name(), gain);
    }
  }
  return "";
}

}  // namespace cairn::sim::fleet
