#include "src/objects/ledger/stripes.h"

#include <absl/algorithm/container.h>

#include <algorithm>
#include <bit>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <utility>

#include "src/base/check.h"
#include "src/base/mutation.h"
#include "src/objects/ledger/absence.h"
#include "src/objects/ledger/old_formats.h"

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

std::vector<BlockRange> UndecodableBlocks(const Layout& layout, std::span<const BlockRange> live,
                                          std::span<const FileState> files) {
  const Scheme scheme = layout.scheme();
  const BlockRange all{0, kExtentBlocks};
  // One bit for each fragment: that has a column, that has a block of its file, and that has no
  // filler there.
  std::vector<uint16_t> given(kExtentBlocks), sound(kExtentBlocks), written(kExtentBlocks);
  const auto mark = [](uint32_t index, const std::vector<BlockRange>& ranges, auto& bits) {
    for (const BlockRange range : ranges) {
      for (uint32_t i = range.begin; i < range.end; ++i)
        bits[i] |= static_cast<uint16_t>(1 << index);
    }
  };
  for (uint32_t index = 0; index < scheme.data; ++index)
    mark(index, {{layout.Length(index), kExtentBlocks}}, given);
  for (const FileState& file : files) {
    const Fragment fragment = Fragment::Of(file.generation);
    if (fragment != layout.FragmentAt(fragment.index)) continue;
    if (fragment.packed && (file.stray || (!file.bad.empty() && file.bad[0].begin == 0))) continue;
    const std::vector<BlockRange> has = BlocksWithout({&all, 1}, file.bad);
    mark(fragment.index, layout.ColumnsAt(fragment.index, has), given);
    mark(fragment.index, has, sound);
    mark(fragment.index, BlocksWithout(has, file.fillers), written);
  }
  std::vector<BlockRange> lost;
  for (const BlockRange range : live) {
    for (uint32_t block = range.begin; block < range.end; ++block) {
      const uint32_t index = scheme.IndexOf(block);
      const BlockRange own{scheme.ColumnOf(block), scheme.ColumnOf(block) + 1};
      if ((written[own.begin] >> index & 1) != 0) continue;
      const std::vector<BlockRange> column = layout.ColumnsAt(index, {&own, 1});
      if ((sound[own.begin] >> index & 1) != 0 || column.empty() ||
          std::cmp_less(std::popcount(given[column[0].begin]), scheme.data))
        AppendRange({block, block + 1}, &lost);
    }
  }
  return lost;
}

Layout LayoutOfScheme(const pb::ExtentRecord& extent, Scheme scheme) {
  return scheme == SchemeOf(extent) ? LayoutOf(extent) : Layout(scheme);
}

// What remains of `room` if `live` blocks take the ratio `room_then` to `live_then`.
uint32_t Excess(uint32_t room, uint32_t live, uint32_t room_then, uint32_t live_then) {
  const uint64_t needed = (uint64_t{live} * room_then + live_then - 1) / live_then;
  return room - static_cast<uint32_t>(std::min<uint64_t>(room, needed));
}

// A packing reads all that lives. By a quarter, it frees a byte for each two that it reads.
bool IsWorthPacking(uint32_t reclaimable, uint32_t room) {
  constexpr uint32_t kLeastReclaimed = 16;
  return reclaimable >= kLeastReclaimed && 4 * reclaimable >= room;
}

}  // namespace

Layout LayoutOf(const pb::ExtentRecord& extent) {
  if (!extent.has_packing()) return Layout(SchemeOf(extent));
  const std::optional<std::vector<BlockRange>> covered = DecodeCover(extent.packing().cover());
  CHECK(covered.has_value(), "the ledger accepts no malformed cover");
  return {SchemeOf(extent), *covered};
}

std::vector<BlockRange> KeptBlocks(const pb::ExtentRecord& extent, const pb::Copy& copy,
                                   std::span<const BlockRange> live) {
  const Fragment fragment = FragmentOf(copy);
  const Layout layout = LayoutOfScheme(extent, fragment.scheme);
  if (fragment != layout.FragmentAt(fragment.index) || (fragment.packed && copy.stray())) return {};
  if (MUTATION("objects-packed-column-punched") && layout.packed() && !fragment.is_parity())
    return Layout(fragment.scheme, live).KeptBlocks(fragment.index, live);
  return layout.KeptBlocks(fragment.index, live);
}

uint32_t FragmentBlocksOf(const Layout& layout, std::span<const BlockRange> live) {
  return (layout.Room(live) + layout.scheme().width() - 1) / layout.scheme().width();
}

bool HasOtherParity(const pb::ExtentRecord& extent) {
  return absl::c_any_of(extent.copies(), [](const pb::Copy& copy) {
    return FragmentOf(copy).is_parity() && (copy.stray() || IsRecoding(copy));
  });
}

uint32_t ReclaimableBlocks(const pb::ExtentRecord& extent) {
  if (!extent.has_stripe() || extent.session() != 0 || IsDead(extent)) return 0;
  const Scheme scheme = SchemeOf(extent);
  const uint32_t room = scheme.width() * extent.fragment_blocks();
  const pb::Packing& last = extent.packing();
  return last.blocks() > 0 ? Excess(room, extent.live_blocks(), last.room(), last.blocks())
                           : Excess(room, extent.live_blocks(), scheme.width(), scheme.data);
}

bool ShouldPack(const pb::ExtentRecord& extent) {
  return IsWorthPacking(ReclaimableBlocks(extent),
                        SchemeOf(extent).width() * extent.fragment_blocks());
}

bool IsSparse(Scheme scheme, std::span<const BlockRange> live) {
  const uint32_t room = Layout(scheme).Room(live);
  return IsWorthPacking(Excess(room, CountBlocks(live), scheme.width(), scheme.data), room);
}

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

bool OutlastsAZone(Scheme scheme, std::span<const uint64_t> disks, const NodeRecords& nodes) {
  CountsByName fragments;
  return MachinesByZone(nodes).size() <= 1 || absl::c_all_of(disks, [&](uint64_t disk) {
           return ++fragments[FindDisk(nodes, disk).node->zone()] <= scheme.parity;
         });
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
  if (extent.has_stripe() || PredatesFormat6(nodes)) return {};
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
  weakest.set_zones(std::min(zones, good));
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

std::vector<BlockRange> UnreadableBlocks(const pb::ExtentRecord& extent,
                                         std::vector<BlockRange> live,
                                         std::span<const FileState> files) {
  std::set<uint32_t> tried;
  for (const FileState& file : files) {
    const Scheme scheme = Fragment::Of(file.generation).scheme;
    if (!scheme.coded()) {
      live = CommonBlocks(live, file.bad);
    } else if (tried.insert(scheme.code()).second) {
      live = UndecodableBlocks(LayoutOfScheme(extent, scheme), live, files);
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
