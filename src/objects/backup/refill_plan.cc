#include "src/objects/backup/refill_plan.h"

#include <absl/algorithm/container.h>

#include <algorithm>
#include <set>
#include <string_view>
#include <utility>

#include "src/objects/ledger/stripes.h"

namespace cairn::objects {

RefillPlanner::RefillPlanner(const pb::LedgerState& state, NodeRecords nodes)
    : nodes_(std::move(nodes)),
      coding_(state.coding()),
      named_blocks_(state.named_bytes() / kBlockDataBytes) {
  if (!coding_.on()) return;
  std::vector<pb::NodeRecord> present;
  std::set<std::string_view> zones, absent_zones;
  for (const pb::NodeRecord& node : nodes_) {
    pb::NodeRecord taking = node;
    taking.clear_disks();
    for (const pb::DiskRecord& disk : node.disks()) {
      if (!FoundDisk{&node, &disk}.surveyed() || disk.drain() != pb::DiskRecord::NONE) continue;
      *taking.add_disks() = disk;
      capacity_ += CapacityOf(disk);
    }
    if (!taking.disks().empty()) {
      zones.insert(node.zone());
      present.push_back(std::move(taking));
    } else if (absl::c_any_of(node.disks(), Stays)) {
      absent_zones.insert(node.zone());
      ++absent_machines_;
    }
  }
  present_ = NodeRecords(std::move(present));
  scheme_ = ChooseScheme(coding_, present_);
  lacks_zones_ = zones.size() < std::min<size_t>(absent_zones.size(), kMaxCopies);
}

// New machines may have other names. Then the records keep the old ones until the refill ends.
bool RefillPlanner::HasMachinesFor(const pb::ExtentRecord& extent) const {
  if (!scheme_.coded() || absent_machines_ == 0) return scheme_.coded();
  const uint32_t width = SchemeOf(extent).width();
  return extent.has_stripe() && scheme_.width() >= width && !lacks_zones_ &&
         present_.size() >= std::min<size_t>(width, absent_machines_);
}

bool RefillPlanner::AllFit(uint32_t files, uint32_t data) const {
  return 10 * named_blocks_ * files <= 9 * capacity_ * data;
}

Result<RefillPlan> RefillPlanner::PlanCopy(const pb::ExtentRecord& extent) const {
  const Result<uint64_t> disk = PlanRefill(extent, nodes_);
  if (!disk.ok()) return disk.status();
  return RefillPlan{Scheme(), {*disk}};
}

Result<RefillPlan> RefillPlanner::Plan(const pb::ExtentRecord& extent,
                                       std::span<const BlockRange> live) const {
  // The repair works on an extent with such a file too, and makes whole copies. A pending file does
  // not count: after a restore, the repair begins many before it sees that their sources are gone.
  const auto is_here = [&](const pb::Copy& copy) { return FindDisk(nodes_, copy.disk()).up(); };
  const uint32_t blocks = CountBlocks(live);
  if (present_.empty() || extent.grows() || absl::c_any_of(ReadableCopies(extent), is_here) ||
      (!extent.has_stripe() && blocks < coding_.least_blocks()))
    return PlanCopy(extent);

  if (!HasMachinesFor(extent)) {
    if (!extent.has_stripe() || AllFit(std::min(CountDisks(present_), kMaxCopies), 1))
      return PlanCopy(extent);
    if (!scheme_.coded() || !AllFit(scheme_.width(), scheme_.data)) {
      return Status(StatusCode::kUnavailable,
                    "the refill waits for the machines of a stripe of " + SchemeOf(extent).name() +
                        ", because copies would fill the disks; start them, or run `cairn objects "
                        "coding off`");
    }
  }
  if (scheme_.width() * CountBlocks(ColumnsOf(scheme_, live)) >= kMaxCopies * blocks)
    return PlanCopy(extent);
  std::vector<uint64_t> disks =
      SpreadDisks(scheme_.width(), extent.random() + extent.generation(), present_);
  const auto is_full = [&](uint64_t disk) { return FindDisk(nodes_, disk).disk->full(); };
  if (disks.empty() || absl::c_any_of(disks, is_full)) return PlanCopy(extent);
  return RefillPlan{scheme_, std::move(disks)};
}

}  // namespace cairn::objects
