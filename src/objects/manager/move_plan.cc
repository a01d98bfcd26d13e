#include "src/objects/manager/move_plan.h"

#include <absl/algorithm/container.h>

#include <functional>
#include <set>
#include <string_view>

#include "src/base/mutation.h"
#include "src/objects/ledger/stripes.h"

namespace cairn::objects {
namespace {

// A copy leaves a disk only for one that is emptier by this factor. So small changes move nothing.
constexpr double kImbalance = 1.1;

}  // namespace

MovePlan::MovePlan(const NodeRecords& nodes, const Moves& running)
    : wanted_(WantedCopies(nodes)), by_disk_(CountMachines(nodes) == 1) {
  std::map<std::string_view, size_t> zones;
  std::set<size_t> taking_nodes, taking_zones;
  for (size_t node = 0; node < nodes.size(); ++node) {
    const size_t zone = zones.try_emplace(nodes[node].zone(), zones.size()).first->second;
    for (const pb::DiskRecord& disk : nodes[node].disks()) {
      const FoundDisk found{&nodes[node], &disk};
      const bool sound = disk.drain() == pb::DiskRecord::NONE;
      if (sound && disk.state() == pb::DiskRecord::AWAY) calm_ = false;
      if (!found.up()) continue;
      calm_ = calm_ && found.surveyed();
      drains_ |= !sound && !IsDrained(disk);
      Slot& slot = slots_.emplace_back(Slot{.id = disk.id(),
                                            .node = node,
                                            .zone = zone,
                                            .blocks = static_cast<double>(disk.blocks()),
                                            .capacity = static_cast<double>(CapacityOf(disk)),
                                            .drain = disk.drain(),
                                            .takes = sound && found.surveyed() && !disk.full()});
      for (const auto& [extent, move] : running) {
        if (move.from == slot.id) slot.blocks -= move.blocks;
        if (move.to != slot.id) continue;
        slot.blocks += move.blocks;
        ++slot.incoming;
      }
      if (!slot.takes) continue;
      taking_nodes.insert(node);
      taking_zones.insert(zone);
    }
  }
  machines_ = taking_nodes.size();
  zones_ = taking_zones.size();
  absl::c_stable_sort(slots_, [](const Slot& a, const Slot& b) { return a.fill() < b.fill(); });
  for (size_t i = 0; i < slots_.size(); ++i) index_[slots_[i].id] = i;
}

bool MovePlan::MayImprove() const {
  if (zones_ > 1 && zones_ < machines_) return true;
  for (const Slot& to : slots_) {
    if (!to.takes) continue;
    // If each machine has a copy of everything, copies can move only within one.
    const auto gives = [&](const Slot& from) {
      return from.fill() > kImbalance * to.fill() &&
             (from.node == to.node || machines_ > wanted_ || !from.takes);
    };
    if (absl::c_any_of(slots_, gives)) return true;
  }
  return false;
}

bool MovePlan::IsBusy(uint64_t disk) const {
  const auto found = index_.find(disk);
  return found != index_.end() && slots_[found->second].incoming >= kMovesToADisk;
}

MovePlan::Holders MovePlan::HoldersOf(const pb::ExtentRecord& extent) const {
  Holders holders;
  if (extent.session() != 0) return holders;
  for (const pb::Copy& copy : extent.copies()) {
    if (copy.state() == pb::Copy::PENDING) return {};
    if (copy.state() != pb::Copy::GOOD) continue;
    const auto found = index_.find(copy.disk());
    if (found == index_.end()) return {};
    holders.push_back(&slots_[found->second]);
  }
  if (holders.size() < (extent.has_stripe() ? SchemeOf(extent).width() : wanted_)) return {};
  absl::c_sort(holders, std::greater<>());
  return holders;
}

const MovePlan::Slot* MovePlan::Successor(const Holders& holders, const Slot& from, size_t in_zone,
                                          bool idle) const {
  for (const Slot& to : slots_) {
    if (!to.takes || &to == &from || (idle && to.incoming >= kMovesToADisk)) continue;
    const auto clashes = [&](const Slot* other) {
      const bool beside = by_disk_ ? other == &to : other->node == to.node;
      return other != &from && beside;
    };
    const auto is_near = [&](const Slot* other) {
      return other != &from && other->zone == to.zone;
    };
    if (absl::c_none_of(holders, clashes) &&
        static_cast<size_t>(absl::c_count_if(holders, is_near)) <= in_zone)
      return &to;
  }
  return nullptr;
}

std::optional<Move> MovePlan::Drain(const pb::ExtentRecord& extent) const {
  const Holders holders = HoldersOf(extent);
  for (const Slot* from : holders) {
    if (from->drain == pb::DiskRecord::NONE) continue;
    const auto stay = absl::c_count_if(holders, [&](const Slot* other) {
      return other != from && other->drain != pb::DiskRecord::ORDERED;
    });
    if (!extent.has_stripe() && static_cast<uint32_t>(stay) >= wanted_)
      return Move{from->id, 0, extent.live_blocks()};
    for (size_t in_zone = 0; in_zone < holders.size(); ++in_zone) {
      for (const bool idle : {true, false}) {
        const Slot* to = Successor(holders, *from, in_zone, idle);
        if (to != nullptr) return Move{from->id, to->id, BlocksOfEachCopy(extent)};
      }
    }
  }
  return std::nullopt;
}

std::optional<Move> MovePlan::Improve(const pb::ExtentRecord& extent) const {
  const Holders holders = HoldersOf(extent);
  const auto others_in_zone = [&](const Slot* one) {
    return static_cast<size_t>(
        absl::c_count_if(holders, [&](const Slot* h) { return h != one && h->zone == one->zone; }));
  };
  const uint32_t blocks = BlocksOfEachCopy(extent);
  for (const Slot* from : holders) {
    const size_t others = others_in_zone(from);
    const Slot* to = others > 0 ? Successor(holders, *from, others - 1, /*idle=*/false) : nullptr;
    if (to != nullptr) return Move{from->id, to->id, blocks};
  }
  for (const Slot* from : holders) {
    const size_t in_zone =
        MUTATION("objects-balance-ignores-zones") ? holders.size() : others_in_zone(from);
    const Slot* to = Successor(holders, *from, in_zone, /*idle=*/false);
    if (to == nullptr || blocks == 0 || from->fill() <= kImbalance * to->fill()) continue;
    // The target must not end up the fuller one, or the copy would move back.
    if ((to->blocks + blocks) / to->capacity <= (from->blocks - blocks) / from->capacity ||
        MUTATION("objects-balance-overshoots")) {
      return Move{from->id, to->id, blocks};
    }
  }
  return std::nullopt;
}

}  // namespace cairn::objects
