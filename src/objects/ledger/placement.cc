#include "src/objects/ledger/placement.h"

#include <absl/algorithm/container.h>
#include <absl/functional/function_ref.h>
#include <absl/numeric/int128.h>

#include <algorithm>
#include <string_view>
#include <utility>

#include "src/base/mutation.h"
#include "src/base/random.h"
#include "src/objects/ledger/stripes.h"

namespace cairn::objects {
namespace {

using DiskFilter = absl::FunctionRef<bool(FoundDisk)>;

// A gateway's machine may be this far above its share, and still comes first in its chains.
constexpr uint64_t kOwnSlackBlocks = (uint64_t{1} << 30) / kBlockBytes;

bool IsOrderedOut(const pb::DiskRecord& disk) { return disk.drain() == pb::DiskRecord::ORDERED; }
bool IsSound(FoundDisk found) { return found.disk->drain() == pb::DiskRecord::NONE; }

bool IsMachine(const pb::NodeRecord& node) { return absl::c_any_of(node.disks(), Stays); }

// Whether a copy on `one` would fail together with another. `by_disk`: there is only one machine.
bool IsBeside(const std::vector<FoundDisk>& disks, FoundDisk one, bool by_disk) {
  return absl::c_any_of(disks, [&](FoundDisk other) {
    return by_disk ? other.disk == one.disk : other.node == one.node;
  });
}

// Adds a disk with room that is beside no other, in a zone with the fewest. The chance of each
// is its share of the free space.
bool AddDisk(const NodeRecords& nodes, DiskFilter allowed, Random& random,
             std::vector<FoundDisk>* taken, bool of_stripe = false) {
  FoundDisk best;
  ptrdiff_t fewest = PTRDIFF_MAX;
  uint64_t weights = 0;
  const bool by_disk = of_stripe ? CountMachines(nodes) == 1 : CopiesOnAMachine(nodes) > 1;
  for (const pb::NodeRecord& node : nodes) {
    const ptrdiff_t in_zone =
        absl::c_count_if(*taken, [&](FoundDisk disk) { return disk.node->zone() == node.zone(); });
    for (const pb::DiskRecord& disk : node.disks()) {
      const FoundDisk found{&node, &disk};
      if (!found.up() || disk.full() || !allowed(found) || in_zone > fewest) continue;
      if (IsOrderedOut(disk) || IsBeside(*taken, found, by_disk)) continue;
      if (std::exchange(fewest, in_zone) != in_zone) weights = 0;
      const uint64_t weight = 1 + (disk.free_bytes() >> 20);
      weights += weight;
      if (random.Below(weights) < weight) best = found;
    }
  }
  if (best.disk != nullptr) taken->push_back(best);
  return best.disk != nullptr;
}

// Whether a place for a copy is full: a machine, or a disk of the only machine.
bool LacksRoom(const NodeRecords& nodes) {
  const bool by_disk = CopiesOnAMachine(nodes) > 1;
  return absl::c_any_of(nodes, [by_disk](const pb::NodeRecord& node) {
    bool full = false, room = false;
    for (const pb::DiskRecord& disk : node.disks()) {
      if (disk.state() == pb::DiskRecord::UP && !IsOrderedOut(disk))
        (disk.full() ? full : room) = true;
    }
    return full && (by_disk || !room);
  });
}

// Among many machines, the few with gateways would otherwise get a copy of everything.
bool IsAboveShare(std::string_view name, const NodeRecords& nodes) {
  uint64_t own_blocks = 0, own_capacity = 0, blocks = 0, capacity = 1;
  for (const pb::NodeRecord& node : nodes) {
    for (const pb::DiskRecord& disk : node.disks()) {
      if (disk.state() != pb::DiskRecord::UP || IsOrderedOut(disk)) continue;
      blocks += disk.blocks();
      capacity += CapacityOf(disk);
      if (node.name() != name) continue;
      own_blocks += disk.blocks();
      own_capacity += CapacityOf(disk);
    }
  }
  const auto share = static_cast<uint64_t>(absl::uint128(blocks) * own_capacity / capacity);
  return own_blocks > share + kOwnSlackBlocks;
}

// A stripe with fewer than k good fragments is repaired by whole copies. Those can take each block
// from any file, and from a backup.
bool HasUsableStripe(const pb::ExtentRecord& extent) {
  return extent.has_stripe() && GoodCopies(extent) > 0;
}

bool IsGoodOrExpected(const pb::Copy& copy, FoundDisk found) {
  if (found.disk == nullptr) return false;
  const bool expected =
      found.up() || (found.disk->state() == pb::DiskRecord::AWAY && IsSound(found));
  return copy.state() == pb::Copy::GOOD || (copy.state() == pb::Copy::AWAY && expected);
}

// The disks of the good copies, and of those that are expected back.
std::vector<FoundDisk> CountingDisks(const pb::ExtentRecord& extent, const NodeRecords& nodes) {
  std::vector<FoundDisk> disks;
  if (extent.has_stripe() && !HasUsableStripe(extent)) return disks;
  for (const pb::Copy& copy : extent.copies()) {
    const FoundDisk found = FindDisk(nodes, copy.disk());
    if (IsGoodOrExpected(copy, found)) disks.push_back(found);
  }
  return disks;
}

// The same, and a disk of each further machine that has a damaged copy.
std::vector<FoundDisk> KeepingDisks(const pb::ExtentRecord& extent, const NodeRecords& nodes) {
  std::vector<FoundDisk> disks = CountingDisks(extent, nodes);
  const bool by_disk = CopiesOnAMachine(nodes) > 1;
  for (const pb::Copy& copy : extent.copies()) {
    const FoundDisk found = FindDisk(nodes, copy.disk());
    if (IsFragment(copy.generation())) continue;
    if (copy.state() == pb::Copy::DAMAGED && found.up() && !IsBeside(disks, found, by_disk)) {
      disks.push_back(found);
    }
  }
  return disks;
}

// A disk that has not shown its files may already have the generation that a new copy would get.
std::optional<uint64_t> ChooseTarget(const pb::ExtentRecord& extent, const NodeRecords& nodes,
                                     std::vector<FoundDisk> taken) {
  const auto begun = [&](FoundDisk found) {
    return found.surveyed() && absl::c_any_of(extent.copies(), [&](const pb::Copy& copy) {
             return copy.state() == pb::Copy::PENDING && copy.disk() == found.disk->id();
           });
  };
  const auto sound = [](FoundDisk found) { return found.surveyed() && IsSound(found); };
  const auto any = [](FoundDisk found) { return found.surveyed(); };
  Random random(extent.random());
  const auto add = [&](DiskFilter allowed) {
    return AddDisk(nodes, allowed, random, &taken, HasUsableStripe(extent));
  };
  if (!add(begun) && !add(sound) && !add(any)) return std::nullopt;
  return taken.back().disk->id();
}

}  // namespace

FoundDisk FindDisk(const NodeRecords& nodes, uint64_t disk) {
  for (const pb::NodeRecord& node : nodes) {
    for (const pb::DiskRecord& record : node.disks()) {
      if (record.id() == disk) return {&node, &record};
    }
  }
  return {};
}

Place PlaceOf(const pb::Copy& copy, const NodeRecords& nodes) {
  const FoundDisk found = FindDisk(nodes, copy.disk());
  return {DiskId(copy.disk()), copy.generation(),
          env::Address{found.node != nullptr ? found.node->address() : ""}};
}

uint32_t CountMachines(const NodeRecords& nodes) {
  return static_cast<uint32_t>(absl::c_count_if(nodes, IsMachine));
}

uint32_t CopiesOnAMachine(const NodeRecords& nodes) {
  if (CountMachines(nodes) != 1 || MUTATION("objects-one-machine-one-copy")) return 1;
  return std::clamp(absl::c_find_if(nodes, IsMachine)->disk_copies(), 1u, kMaxCopies);
}

uint32_t WantedCopies(const NodeRecords& nodes) {
  const uint32_t machines = CountMachines(nodes);
  if (machines != 1) return std::clamp(machines, 1u, kMaxCopies);
  const auto disks = absl::c_count_if(absl::c_find_if(nodes, IsMachine)->disks(), Stays);
  return std::min(static_cast<uint32_t>(disks), CopiesOnAMachine(nodes));
}

uint32_t PlanDiskCopies(const pb::NodeRecord& started, const pb::LedgerState& state,
                        const NodeRecords& nodes, uint32_t chosen, bool shares_room) {
  const auto is_elsewhere = [&](const pb::DiskRecord& disk) {
    const auto same = [&](const pb::DiskRecord& own) { return own.id() == disk.id(); };
    return Stays(disk) && absl::c_none_of(started.disks(), same);
  };
  uint32_t copies = 0;
  uint64_t blocks = 0;
  for (const pb::NodeRecord& node : nodes) {
    const bool own = node.name() == started.name();
    if (!own && absl::c_any_of(node.disks(), is_elsewhere)) return 0;
    // A restore may give the machine another name.
    if (own || IsMachine(node)) copies = std::max(copies, node.disk_copies());
    for (const pb::DiskRecord& disk : node.disks()) blocks += disk.blocks();
  }
  if (chosen > 0) return chosen;
  if (MissingCopies(state, nodes) > 0) return copies;  // `blocks` lacks them
  // The room that one copy of everything should have. Each disk takes at most one copy.
  const uint64_t each = 1 + 2 * blocks / WantedCopies(nodes);
  uint64_t room = 0;
  for (const pb::DiskRecord& now : started.disks()) {
    const pb::DiskRecord* known = FindDisk(nodes, now.id()).disk;
    const pb::DiskRecord& disk = known != nullptr ? *known : now;
    if (!Stays(disk)) continue;
    room += std::min(each, CapacityOf(disk) / (shares_room ? started.disks_size() : 1));
  }
  const auto fitting = static_cast<uint32_t>(std::min<uint64_t>(room / each, kMaxCopies));
  return std::max(copies, fitting > 1 ? fitting : 0);
}

uint32_t GoodCopies(const pb::ExtentRecord& extent) {
  const auto good = static_cast<uint32_t>(absl::c_count_if(
      extent.copies(), [](const pb::Copy& copy) { return copy.state() == pb::Copy::GOOD; }));
  return good - std::min(good, SchemeOf(extent).data - 1);
}

uint32_t WantedCopiesOf(const pb::ExtentRecord& extent, const NodeRecords& nodes) {
  return extent.has_stripe() ? SchemeOf(extent).parity + 1 : WantedCopies(nodes);
}

bool CanSpare(const pb::ExtentRecord& extent, const NodeRecords& nodes, uint64_t disk) {
  const auto others = absl::c_count_if(extent.copies(), [&](const pb::Copy& copy) {
    const FoundDisk found = FindDisk(nodes, copy.disk());
    return copy.state() == pb::Copy::GOOD && copy.disk() != disk && found.up() &&
           !IsOrderedOut(*found.disk);
  });
  return !extent.has_stripe() && static_cast<uint32_t>(others) >= WantedCopies(nodes);
}

uint64_t MissingCopies(const pb::LedgerState& state, const NodeRecords& nodes) {
  const int wanted = static_cast<int>(WantedCopies(nodes));
  uint64_t missing = 0;
  for (int good = 0; good < std::min(wanted, state.extents_size()); ++good) {
    missing += state.extents(good) * (wanted - good);
  }
  for (const pb::Stripe& stripe : state.stripes()) {
    if (stripe.disks() > 0)
      missing += stripe.extents() * (Scheme::Of(stripe.scheme()).parity + 1 - stripe.disks());
  }
  return missing;
}

std::vector<pb::Copy> ReadableCopies(const pb::ExtentRecord& extent) {
  std::vector<pb::Copy> copies;
  for (const pb::Copy::State state : {pb::Copy::GOOD, pb::Copy::DAMAGED, pb::Copy::AWAY}) {
    for (const pb::Copy& copy : extent.copies()) {
      if (copy.state() == state) copies.push_back(copy);
    }
  }
  return copies;
}

void DescribeChain(const pb::ExtentRecord& extent, const NodeRecords& nodes,
                   pb::LedgerReply* reply) {
  for (const pb::Copy& copy : ReadableCopies(extent)) {
    pb::LedgerReply::Place* place = reply->add_chain();
    place->set_disk(copy.disk());
    place->set_generation(copy.generation());
    place->set_address(PlaceOf(copy, nodes).address.text);
  }
}

Result<std::vector<uint64_t>> ChooseChain(const pb::LedgerCommand::CreateExtent& request,
                                          const NodeRecords& nodes) {
  const uint32_t wanted = WantedCopies(nodes);
  const uint32_t least = wanted == kMaxCopies || (wanted == 2 && request.never_alone()) ? 2 : 1;
  Random random(request.random());
  std::vector<FoundDisk> chain;
  const auto fill = [&](uint32_t length, bool avoiding) {
    const auto allowed = [&](FoundDisk found) {
      return !avoiding || !absl::c_linear_search(request.avoid(), found.disk->id());
    };
    const auto sound = [&](FoundDisk found) { return allowed(found) && IsSound(found); };
    const auto own = [&](FoundDisk found) {
      return found.node->name() == request.node() && sound(found);
    };
    if (chain.empty() && (nodes.size() <= wanted || !IsAboveShare(request.node(), nodes))) {
      AddDisk(nodes, own, random, &chain);
    }
    while (chain.size() < length &&
           (AddDisk(nodes, sound, random, &chain) || AddDisk(nodes, allowed, random, &chain))) {
    }
  };
  fill(wanted, /*avoiding=*/true);
  // A writer that avoids all disks does not know which one has failed.
  fill(chain.empty() ? wanted : least, /*avoiding=*/false);

  if (chain.size() < wanted && LacksRoom(nodes)) {
    return Status(StatusCode::kResourceExhausted, Reason::kNoSpace,
                  "too few machines have room on their disks");
  }
  if (chain.size() < least) {
    return Status(StatusCode::kUnavailable, Reason::kOther, "too few machines with disks are up");
  }
  std::vector<uint64_t> disks;
  disks.reserve(chain.size());
  for (const FoundDisk found : chain) disks.push_back(found.disk->id());
  return disks;
}

std::optional<uint64_t> PlanRepair(const pb::ExtentRecord& extent, const NodeRecords& nodes) {
  const bool empty = extent.session() != 0 ? extent.blocks() == 0 : extent.references() == 0;
  const uint32_t good = GoodCopies(extent), wanted = WantedCopies(nodes);
  if (!extent.sealed() || empty || HasAllCopies(extent, nodes)) return std::nullopt;
  std::vector<FoundDisk> counting = CountingDisks(extent, nodes);
  if (HasUsableStripe(extent)) {
    if (good > 1 && counting.size() >= SchemeOf(extent).width()) return std::nullopt;
    return ChooseTarget(extent, nodes, std::move(counting));
  }
  if (good > 1 && counting.size() >= wanted) return std::nullopt;
  // Too few fragments are worth copying only when no other can return.
  const std::vector<pb::Copy> sources = ReadableCopies(extent);
  const auto is_up = [&](const pb::Copy& copy) { return FindDisk(nodes, copy.disk()).up(); };
  if (sources.empty() ||
      (!absl::c_all_of(sources, is_up) && !BlocksOutOfReach(extent, nodes).empty()))
    return std::nullopt;
  // Machines without any copy come first, because even a partial one helps there.
  if (std::vector<FoundDisk> keeping = KeepingDisks(extent, nodes); keeping.size() < wanted) {
    if (const auto target = ChooseTarget(extent, nodes, std::move(keeping))) return target;
  }
  return ChooseTarget(extent, nodes, std::move(counting));
}

uint32_t FragmentToRepair(const pb::ExtentRecord& extent, const NodeRecords& nodes) {
  if (!HasUsableStripe(extent)) return 0;
  std::vector<int> presence(SchemeOf(extent).width());
  for (const pb::Copy& copy : extent.copies()) {
    if (!IsGoodOrExpected(copy, FindDisk(nodes, copy.disk()))) continue;
    int& of_index = presence[FragmentOf(copy).index];
    of_index = std::max(of_index, copy.state() == pb::Copy::GOOD ? 2 : 1);
  }
  const auto index = static_cast<uint32_t>(absl::c_min_element(presence) - presence.begin());
  return Fragment{SchemeOf(extent), index}.bits();
}

std::vector<uint64_t> SpreadDisks(uint32_t count, uint64_t seed, const NodeRecords& nodes) {
  const auto sound = [](FoundDisk found) { return found.surveyed() && IsSound(found); };
  Random random(seed);
  std::vector<FoundDisk> taken;
  std::vector<uint64_t> disks;
  while (disks.size() < count) {
    if (!AddDisk(nodes, sound, random, &taken, /*of_stripe=*/true)) return {};
    disks.push_back(taken.back().disk->id());
  }
  return disks;
}

bool WantsPartialCopy(const pb::ExtentRecord& extent, const NodeRecords& nodes, uint64_t disk) {
  const std::vector<FoundDisk> keeping = KeepingDisks(extent, nodes);
  return !HasUsableStripe(extent) && keeping.size() < WantedCopies(nodes) &&
         !IsBeside(keeping, FindDisk(nodes, disk), CopiesOnAMachine(nodes) > 1);
}

Result<uint64_t> PlanRefill(const pb::ExtentRecord& extent, const NodeRecords& nodes) {
  // A repair on another disk would drop the refill's copy.
  if (const auto disk = PlanRepair(extent, nodes)) return *disk;
  if (const auto disk = ChooseTarget(extent, nodes, {})) return *disk;
  if (LacksRoom(nodes))
    return Status(StatusCode::kResourceExhausted, "the disks for objects are full; add one");
  return Status(StatusCode::kUnavailable, "no disk for objects is up; give a member --disk");
}

bool ShouldRetire(const pb::ExtentRecord& extent, const NodeRecords& nodes) {
  const uint32_t good = GoodCopies(extent);
  if (good < static_cast<uint32_t>(extent.copies_size())) return true;
  std::vector<FoundDisk> sound = CountingDisks(extent, nodes);
  if (absl::c_any_of(sound, [](FoundDisk found) { return IsOrderedOut(*found.disk); })) return true;
  std::erase_if(sound, [](FoundDisk found) { return !IsSound(found); });
  if (sound.size() >= WantedCopies(nodes)) return false;
  const std::optional<uint64_t> further = ChooseTarget(extent, nodes, std::move(sound));
  return further.has_value() && IsSound(FindDisk(nodes, *further));
}

}  // namespace cairn::objects
