#include "src/objects/manager/move_plan.h"

#include <absl/algorithm/container.h>

#include <algorithm>
#include <functional>
#include <set>
#include <string_view>

#include "src/base/mutation.h"
#include "src/objects/ledger/stripes.h"

namespace cairn::objects {
namespace {

// A copy leaves a disk only for one that is emptier by this factor. So small changes move nothing.
constexpr double kImbalance = 1.1;
// Only a drain fills another machine beyond this, because a full one may stop all writes.
constexpr double kMostFillByMoves = 0.9;

}  // namespace

MovePlan::MovePlan(const NodeRecords& nodes, const Moves& running) : wanted_(WantedCopies(nodes)) {
  std::map<std::string_view, size_t> zones;
  std::set<size_t> taking_nodes, taking_zones;
  for (size_t node = 0; node < nodes.size(); ++node) {
    const size_t zone = zones.try_emplace(nodes[node].zone(), zones.size()).first->second;
    if (const auto disks = absl::c_count_if(nodes[node].disks(), Stays); disks > 0)
      staying_.push_back(static_cast<size_t>(disks));
    for (const pb::DiskRecord& disk : nodes[node].disks()) {
      const FoundDisk found{&nodes[node], &disk};
      const bool sound = disk.drain() == pb::DiskRecord::NONE;
      if (sound && disk.state() == pb::DiskRecord::AWAY) calm_ = false;
      if (!found.up()) continue;
      calm_ = calm_ && found.surveyed();
      drains_ |= !sound && !IsDrained(disk);
      // The ledger refuses a move to a failing disk.
      const bool takes = sound && Stays(disk) && found.surveyed() && !disk.full();
      Slot& slot = slots_.emplace_back(Slot{.id = disk.id(),
                                            .node = node,
                                            .zone = zone,
                                            .blocks = static_cast<double>(disk.blocks()),
                                            .capacity = static_cast<double>(CapacityOf(disk)),
                                            .drain = disk.drain(),
                                            .takes = takes,
                                            .free_blocks = disk.free_bytes() / kBlockBytes});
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
    if (slots_.back().fill() <= kImbalance * to.fill()) break;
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

bool MovePlan::MaySpread() const {
  return staying_.size() > 1 && absl::c_any_of(slots_, [](const Slot& slot) { return slot.takes; });
}

bool MovePlan::IsBusy(uint64_t disk) const {
  const auto found = index_.find(disk);
  return found != index_.end() && slots_[found->second].incoming >= kMovesToADisk;
}

MovePlan::Holders MovePlan::HoldersOf(const pb::ExtentRecord& extent) const {
  Holders holders;
  if (extent.session() != 0) return holders;
  if (MUTATION("objects-one-machine-counts-thrice") && extent.spread().machines() == 1) return {};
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

MovePlan::Limits MovePlan::Around(const Holders& holders, const Slot& from, const Slot& place) {
  Limits near;
  for (const Slot* other : holders) {
    if (other == &from) continue;
    near.on_machine += other->node == place.node ? 1 : 0;
    near.in_zone += other->zone == place.zone ? 1 : 0;
  }
  return near;
}

size_t MovePlan::MostOnAMachine(size_t files) const {
  for (size_t most = 1; most < files; ++most) {
    size_t places = 0;
    for (const size_t disks : staying_) places += std::min(disks, most);
    if (places >= files) return most;
  }
  return files;
}

bool MovePlan::MayDrop(const Holders& holders, const Slot& from) const {
  size_t copies = 0;
  std::set<size_t> machines;
  for (const Slot* other : holders) {
    if (other == &from || other->drain == pb::DiskRecord::ORDERED) continue;
    ++copies;
    machines.insert(other->node);
  }
  return copies >= wanted_ && machines.size() >= std::min<size_t>(wanted_, staying_.size());
}

const MovePlan::Slot* MovePlan::Successor(const pb::ExtentRecord& extent, const Holders& holders,
                                          const Slot& from, Limits limits) const {
  for (const Slot& to : slots_) {
    if (!to.takes || absl::c_linear_search(holders, &to)) continue;
    // The reserve is not for moves.
    if ((limits.idle && to.incoming >= kMovesToADisk) || to.free_blocks < BlocksOfEachCopy(extent))
      continue;
    const bool fills = to.blocks + BlocksOfEachCopy(extent) > kMostFillByMoves * to.capacity;
    if (fills && to.node != from.node && from.drain == pb::DiskRecord::NONE) continue;
    const Limits near = Around(holders, from, to);
    // With 4+2 on two machines, three and three would be lost with either.
    const bool makes_vital =
        extent.has_stripe() && to.node != from.node && near.on_machine >= SchemeOf(extent).parity;
    if (makes_vital && from.drain != pb::DiskRecord::ORDERED) continue;
    if (near.on_machine <= limits.on_machine && near.in_zone <= limits.in_zone) return &to;
  }
  return nullptr;
}

const MovePlan::Slot* MovePlan::FarthestSuccessor(const pb::ExtentRecord& extent,
                                                  const Holders& holders, const Slot& from,
                                                  size_t most_on_machine) const {
  for (size_t on_machine = 0; on_machine <= most_on_machine; ++on_machine) {
    for (size_t in_zone = on_machine; in_zone < holders.size(); ++in_zone) {
      for (const bool idle : {true, false}) {
        const Slot* to = Successor(extent, holders, from, {on_machine, in_zone, idle});
        if (to != nullptr) return to;
      }
    }
  }
  return nullptr;
}

std::optional<Move> MovePlan::Drain(const pb::ExtentRecord& extent) const {
  const Holders holders = HoldersOf(extent);
  for (const Slot* from : holders) {
    if (from->drain == pb::DiskRecord::NONE) continue;
    if (!extent.has_stripe() && MayDrop(holders, *from))
      return Move{from->id, 0, extent.live_blocks()};
    // Unlike a repair, a drain can wait for a machine that is away or full.
    const size_t files = extent.has_stripe() ? holders.size() : wanted_;
    size_t most = Around(holders, *from, *from).on_machine;
    if (from->drain == pb::DiskRecord::ORDERED) most = std::max(most, MostOnAMachine(files) - 1);
    if (const Slot* to = FarthestSuccessor(extent, holders, *from, most))
      return Move{from->id, to->id, BlocksOfEachCopy(extent)};
  }
  return std::nullopt;
}

std::optional<Move> MovePlan::Spread(const pb::ExtentRecord& extent) const {
  // The survey of a disk that has just returned may make the move needless.
  const auto returns = [&](const pb::Copy& copy) {
    return copy.state() == pb::Copy::AWAY && index_.contains(copy.disk());
  };
  if (absl::c_any_of(extent.copies(), returns)) return std::nullopt;
  const Holders holders = HoldersOf(extent);
  for (const Slot* from : holders) {
    const size_t others = Around(holders, *from, *from).on_machine;
    if (others == 0) continue;
    if (const Slot* to = FarthestSuccessor(extent, holders, *from, others - 1))
      return Move{from->id, to->id, BlocksOfEachCopy(extent)};
  }
  return std::nullopt;
}

std::optional<Move> MovePlan::Improve(const pb::ExtentRecord& extent) const {
  const Holders holders = HoldersOf(extent);
  const uint32_t blocks = BlocksOfEachCopy(extent);
  for (const Slot* from : holders) {
    const Limits now = Around(holders, *from, *from);
    if (now.in_zone == 0) continue;
    if (const Slot* to = Successor(extent, holders, *from, {now.on_machine, now.in_zone - 1}))
      return Move{from->id, to->id, blocks};
  }
  for (const Slot* from : holders) {
    Limits limits = Around(holders, *from, *from);
    if (MUTATION("objects-balance-ignores-zones")) limits.in_zone = holders.size();
    const Slot* to = Successor(extent, holders, *from, limits);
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
