#include "src/objects/ledger/stripes.h"

#include <absl/algorithm/container.h>

#include <algorithm>
#include <bit>
#include <functional>
#include <map>
#include <set>
#include <string_view>

#include "src/objects/ledger/absence.h"

namespace cairn::objects {
namespace {

using CountsByName = std::map<std::string_view, uint32_t>;

CountsByName MachinesByZone(const NodeRecords& nodes) {
  CountsByName zones;
  for (const pb::NodeRecord& node : nodes) {
    if (absl::c_any_of(node.disks(), Stays)) ++zones[node.zone()];
  }
  return zones;
}

bool SchemeFits(Scheme scheme, const NodeRecords& nodes) {
  const CountsByName zones = MachinesByZone(nodes);
  uint32_t places = 0;
  for (const auto& [zone, machines] : zones) places += std::min(machines, scheme.parity);
  return (zones.size() > 1 ? places : WidestStripe(nodes)) >= scheme.width();
}

// How few of the groups have that many fragments together.
uint32_t FewestWith(uint32_t fragments, const CountsByName& groups) {
  std::multiset<uint32_t, std::greater<>> sizes;
  for (const auto& [name, size] : groups) sizes.insert(size);
  uint32_t count = 0;
  for (auto size = sizes.begin(); size != sizes.end() && fragments > 0; ++size, ++count)
    fragments -= std::min(fragments, *size);
  return count;
}

std::vector<BlockRange> UndecodableBlocks(Scheme scheme, std::span<const BlockRange> live,
                                          std::span<const FileState> files) {
  // For each column, one bit for each fragment that has it, and for each that has no filler there.
  const uint32_t columns = EndOfUnit(scheme.ColumnOf(kExtentBlocks - 1));
  const BlockRange all{0, columns};
  std::vector<uint32_t> sound(columns), written(columns);
  for (const FileState& file : files) {
    const Fragment fragment = Fragment::Of(file.generation);
    if (fragment.scheme != scheme) continue;
    const auto mark = [&](std::span<const BlockRange> ranges, std::vector<uint32_t>& bits) {
      for (const BlockRange range : ranges) {
        for (uint32_t i = range.begin; i < range.end; ++i) bits[i] |= 1u << fragment.index;
      }
    };
    const std::vector<BlockRange> has = BlocksWithout({&all, 1}, file.bad);
    mark(has, sound);
    mark(BlocksWithout(has, file.fillers), written);
  }
  std::vector<BlockRange> lost;
  for (const BlockRange range : live) {
    for (uint32_t block = range.begin; block < range.end; ++block) {
      const uint32_t column = scheme.ColumnOf(block), own = 1u << scheme.IndexOf(block);
      const bool decodable = static_cast<uint32_t>(std::popcount(sound[column])) >= scheme.data;
      const bool readable = (sound[column] & own) != 0 ? (written[column] & own) != 0 : decodable;
      if (!readable) AppendRange({block, block + 1}, &lost);
    }
  }
  return lost;
}

}  // namespace

uint32_t WidestStripe(const NodeRecords& nodes) {
  const uint32_t machines = CountMachines(nodes);
  return machines == 1 ? CountDisks(nodes) : machines;
}

Scheme ChooseScheme(const pb::Coding& coding, const NodeRecords& nodes, uint32_t widest) {
  const auto fits = [&](Scheme scheme) {
    return scheme.width() <= widest && SchemeFits(scheme, nodes);
  };
  if (!coding.on()) return {};
  if (const Scheme chosen = Scheme::Of(coding.scheme()); chosen.coded())
    return fits(chosen) ? chosen : Scheme();
  for (const Scheme usual : {Scheme{6, 3}, Scheme{4, 2}, Scheme{2, 2}}) {
    if (fits(usual) && usual.width() < usual.data * WantedCopies(nodes)) return usual;
  }
  return {};
}

pb::Stripe MeasureStripe(const pb::ExtentRecord& extent, const NodeRecords& nodes) {
  CountsByName machines, zones;
  for (const pb::Copy& copy : extent.copies()) {
    const pb::NodeRecord* node = FindDisk(nodes, copy.disk()).node;
    if (copy.state() != pb::Copy::GOOD || node == nullptr) continue;
    ++machines[node->name()];
    ++zones[node->zone()];
  }
  pb::Stripe stripe = extent.stripe();
  stripe.set_disks(GoodCopies(extent));
  stripe.set_machines(FewestWith(stripe.disks(), machines));
  stripe.set_zones(FewestWith(stripe.disks(), zones));
  return stripe;
}

pb::Stripe MeasureSpread(const pb::ExtentRecord& extent, const NodeRecords& nodes) {
  if (extent.has_stripe() || !SharesMachines(nodes)) return {};
  const pb::Stripe spread = MeasureStripe(extent, nodes);
  return spread.zones() < spread.disks() ? spread : pb::Stripe();
}

bool AreAlike(const pb::Stripe& a, const pb::Stripe& b) {
  return a.scheme() == b.scheme() && a.disks() == b.disks() && a.machines() == b.machines() &&
         a.zones() == b.zones();
}

pb::Stripe FindWeakest(const pb::LedgerState& state, const NodeRecords& nodes) {
  // New bytes have copies, so those count even if there are none now.
  const uint32_t wanted = WantedCopies(nodes);
  uint32_t good = 0;
  while (good < wanted && state.extents(static_cast<int>(good)) == 0) ++good;
  const uint32_t zones = std::min(wanted, static_cast<uint32_t>(MachinesByZone(nodes).size()));
  pb::Stripe weakest;
  weakest.set_disks(good);
  weakest.set_machines(std::min(good, CountMachines(nodes)));
  weakest.set_zones(state.shares_machines() ? std::min(zones, good)
                                            : zones - std::min(zones, wanted - good));
  const auto lower = [&](const pb::Stripe& stripe) {
    weakest.set_disks(std::min(weakest.disks(), stripe.disks()));
    weakest.set_machines(std::min(weakest.machines(), stripe.machines()));
    weakest.set_zones(std::min(weakest.zones(), stripe.zones()));
  };
  absl::c_for_each(state.stripes(), lower);
  absl::c_for_each(state.spreads(), lower);
  for (const UnrecordedAbsence& absence : FindUnrecordedAbsences(nodes)) lower(absence.left);
  return weakest;
}

std::vector<BlockRange> UnreadableBlocks(std::vector<BlockRange> live,
                                         std::span<const FileState> files) {
  std::set<uint32_t> tried;
  for (const FileState& file : files) {
    const Scheme scheme = Fragment::Of(file.generation).scheme;
    if (!scheme.coded()) {
      live = CommonBlocks(live, file.bad);
    } else if (tried.insert(scheme.code()).second) {
      live = UndecodableBlocks(scheme, live, files);
    }
  }
  return live;
}

// It goes by units, because requests and each pass of the repair ask for it.
std::vector<BlockRange> BlocksOutOfReach(const pb::ExtentRecord& extent, const NodeRecords& nodes) {
  std::map<uint32_t, std::set<uint32_t>> indexes;  // by scheme
  for (const pb::Copy& copy : ReadableCopies(extent)) {
    if (!FindDisk(nodes, copy.disk()).up()) continue;
    const Fragment fragment = FragmentOf(copy);
    std::set<uint32_t>& up = indexes[fragment.scheme.code()];
    up.insert(fragment.index);
    if (up.size() >= fragment.scheme.data) return {};
  }
  std::vector<BlockRange> blocks;
  for (uint32_t first = 0; first < kExtentBlocks; first += kUnitBlocks) {
    const auto has = [first](const auto& up) {
      return up.second.contains(Scheme::Of(up.first).IndexOf(first));
    };
    if (absl::c_none_of(indexes, has)) AppendRange({first, first + kUnitBlocks}, &blocks);
  }
  return blocks;
}

}  // namespace cairn::objects
