#include "src/objects/ledger/absence.h"

#include <absl/algorithm/container.h>

#include <algorithm>
#include <set>
#include <string_view>

#include "src/objects/ledger/old_formats.h"
#include "src/objects/ledger/stripes.h"

namespace cairn::objects {
namespace {

// The disks that are not up, and count some extents under one tally.
struct AbsentDisks {
  pb::Stripe tally;
  uint64_t copies = 0;
  size_t disks = 0;
  std::set<std::string_view> machines = {}, zones = {};

  // The worst case: some extent has its files on all of them. What outlasts the loss of a zone also
  // outlasts that of a machine, and so on.
  pb::Stripe Left() const {
    const auto less = [](uint32_t had, size_t gone) {
      return had - static_cast<uint32_t>(std::min<size_t>(had, gone));
    };
    pb::Stripe left = tally;
    left.set_zones(less(tally.zones(), zones.size()));
    left.set_machines(std::max(less(tally.machines(), machines.size()), left.zones()));
    left.set_disks(std::max(less(tally.disks(), disks), left.machines()));
    return left;
  }
};

std::vector<AbsentDisks> GroupAbsentDisks(const NodeRecords& nodes) {
  std::vector<AbsentDisks> groups;
  for (const pb::NodeRecord& node : nodes) {
    for (const pb::DiskRecord& disk : node.disks()) {
      if (disk.state() == pb::DiskRecord::UP) continue;
      for (const pb::Stripe& tally : disk.tallies()) {
        const auto alike = [&](const AbsentDisks& group) { return AreAlike(group.tally, tally); };
        const auto found = absl::c_find_if(groups, alike);
        AbsentDisks& group = found != groups.end() ? *found : groups.emplace_back();
        group.tally = tally;
        group.copies += tally.extents();
        ++group.disks;
        group.machines.insert(node.name());
        group.zones.insert(node.zone());
      }
    }
  }
  return groups;
}

// With fewer good copies, an extent is unreadable, or its repair does not wait.
uint32_t LeastUnrecordedCopies(uint32_t scheme, const NodeRecords& nodes) {
  return scheme == 0 && HasOneMachineLeft(nodes) ? 1 : 2;
}

}  // namespace

void NoteAbsences(const NodeRecords& nodes, pb::ExtentRecord* extent) {
  if (PredatesFormat6(nodes)) return;
  bool changed = false;
  for (pb::Copy& copy : *extent->mutable_copies()) {
    if (copy.state() != pb::Copy::GOOD || FindDisk(nodes, copy.disk()).up()) continue;
    copy.set_state(pb::Copy::AWAY);
    changed = true;
  }
  if (changed) Remeasure(nodes, extent);
}

void Remeasure(const NodeRecords& nodes, pb::ExtentRecord* extent) {
  if (extent->has_stripe()) *extent->mutable_stripe() = MeasureStripe(*extent, nodes);
  extent->clear_spread();
  if (const pb::Stripe spread = MeasureSpread(*extent, nodes); spread.disks() > 0)
    *extent->mutable_spread() = spread;
}

pb::Stripe TallyOf(const pb::ExtentRecord& extent) {
  if (extent.has_stripe()) return extent.stripe();
  if (extent.has_spread()) return extent.spread();
  pb::Stripe apart;
  apart.set_disks(GoodCopies(extent));
  apart.set_machines(apart.disks());
  apart.set_zones(apart.disks());
  return apart;
}

bool HasOneMachineLeft(const NodeRecords& nodes) {
  const auto is_up = [](const pb::DiskRecord& disk) { return disk.state() == pb::DiskRecord::UP; };
  size_t up = 0;
  bool awaited = false;
  for (const pb::NodeRecord& node : nodes) {
    if (absl::c_none_of(node.disks(), is_up)) {
      awaited |= absl::c_any_of(node.disks(), IsAwaited);
    } else if (++up > 1) {
      return false;
    }
  }
  return up == 1 && awaited;
}

bool MustRecordAbsence(pb::ExtentRecord extent, const pb::DiskRecord& disk,
                       const NodeRecords& nodes) {
  if (!extent.tallied() || !IsAwaited(disk)) return true;
  NoteAbsences(nodes, &extent);
  return GoodCopies(extent) < LeastUnrecordedCopies(extent.stripe().scheme(), nodes);
}

bool NoRecordNeedsAbsence(const pb::DiskRecord& disk, const NodeRecords& nodes) {
  if (!IsAwaited(disk) || disk.tallied() != disk.copies()) return false;
  return absl::c_all_of(GroupAbsentDisks(nodes), [&](const AbsentDisks& group) {
    const auto alike = [&](const pb::Stripe& tally) { return AreAlike(group.tally, tally); };
    return absl::c_none_of(disk.tallies(), alike) ||
           group.Left().disks() >= LeastUnrecordedCopies(group.tally.scheme(), nodes);
  });
}

std::vector<UnrecordedAbsence> FindUnrecordedAbsences(const NodeRecords& nodes) {
  std::vector<UnrecordedAbsence> absences;
  for (const AbsentDisks& group : GroupAbsentDisks(nodes)) {
    const pb::Stripe& tally = group.tally;
    if (tally.disks() == 0) continue;  // the counters have them as out of reach already
    // The surveys take the weaker ones out of the tallies.
    const uint32_t least = std::min(LeastUnrecordedCopies(tally.scheme(), nodes), tally.disks());
    pb::Stripe left = group.Left();
    left.set_disks(std::max(left.disks(), least));
    const auto places = [&](uint32_t had, uint32_t remain) {
      return had == tally.disks() ? left.disks() : std::max(remain, 1u);
    };
    left.set_machines(places(tally.machines(), left.machines()));
    left.set_zones(places(tally.zones(), left.zones()));
    absences.push_back({left, group.copies});
  }
  return absences;
}

}  // namespace cairn::objects
