#include "src/objects/ledger/placement.h"

#include <absl/algorithm/container.h>
#include <absl/functional/function_ref.h>
#include <absl/numeric/int128.h>

#include <algorithm>
#include <compare>
#include <set>
#include <string_view>
#include <utility>

#include "src/base/mutation.h"
#include "src/base/random.h"
#include "src/objects/ledger/absence.h"
#include "src/objects/ledger/old_formats.h"
#include "src/objects/ledger/stripes.h"

namespace cairn::objects {
namespace {

using DiskFilter = absl::FunctionRef<bool(FoundDisk)>;

// A gateway's machine may be this far above its share, and still comes first in its chains.
constexpr uint64_t kOwnSlackBlocks = (uint64_t{1} << 30) / kBlockBytes;

bool IsOrderedOut(const pb::DiskRecord& disk) { return disk.drain() == pb::DiskRecord::ORDERED; }
bool IsSound(FoundDisk found) { return found.disk->drain() == pb::DiskRecord::NONE; }

bool IsMachine(const pb::NodeRecord& node) { return absl::c_any_of(node.disks(), Stays); }

bool IsAmong(std::span<const uint64_t> disks, FoundDisk one) {
  return absl::c_linear_search(disks, one.disk->id());
}

// How many of the disks are not the first of their machine.
size_t CountSharing(const std::vector<FoundDisk>& disks) {
  std::set<const pb::NodeRecord*> machines;
  for (const FoundDisk disk : disks) machines.insert(disk.node);
  return disks.size() - machines.size();
}

// How many of that many files find no machine of their own, even if all machines take one.
uint32_t NeededSharing(uint32_t files, const NodeRecords& nodes) {
  return files - std::min(files, CountMachines(nodes));
}

// Whether `one` is a further disk, with which at most `sharing` are not the first of their machine.
bool MayJoin(const std::vector<FoundDisk>& disks, FoundDisk one, size_t sharing) {
  return std::ranges::count(disks, one.disk, &FoundDisk::disk) == 0 &&
         (std::ranges::count(disks, one.node, &FoundDisk::node) == 0 ||
          CountSharing(disks) < sharing);
}

// What speaks against a disk, the weightiest first. A zone without a file has only machines without
// one, so it wins.
struct Drawbacks {
  bool full = false;
  bool makes_machine_vital = false;  // the stripe would no longer outlast that machine
  ptrdiff_t on_machine = 0;
  bool begins_anew = false;
  bool failing = false;
  ptrdiff_t in_zone = 0;
  bool busy = false;  // with the writer's other chains

  friend auto operator<=>(const Drawbacks&, const Drawbacks&) = default;
};

bool HasFile(FoundDisk found, const pb::ExtentRecord& extent, pb::Copy::State state) {
  return absl::c_any_of(extent.copies(), [&](const pb::Copy& copy) {
    return copy.state() == state && copy.disk() == found.disk->id();
  });
}

void WeighForRepair(const pb::ExtentRecord& extent, FoundDisk found, Drawbacks* drawbacks) {
  // A damaged file gives its room back.
  if (HasFile(found, extent, pb::Copy::DAMAGED)) drawbacks->full = false;
  drawbacks->makes_machine_vital =
      extent.has_stripe() && std::cmp_equal(drawbacks->on_machine, SchemeOf(extent).parity);
  drawbacks->begins_anew = !HasFile(found, extent, pb::Copy::PENDING);
  drawbacks->failing = !IsSound(found);
}

// Adds a disk with the least drawbacks. The chance of each is its share of the free space. Chains
// are part of the log's format, and so is each draw that this makes for them.
bool AddDisk(const NodeRecords& nodes, DiskFilter allowed, size_t sharing, Random& random,
             std::vector<FoundDisk>* taken, const pb::ExtentRecord* repaired = nullptr,
             std::span<const uint64_t> busy = {}) {
  FoundDisk best;
  std::optional<Drawbacks> least;
  uint64_t weights = 0;
  for (const pb::NodeRecord& node : nodes) {
    const ptrdiff_t on_machine = std::ranges::count(*taken, &node, &FoundDisk::node);
    const ptrdiff_t in_zone =
        absl::c_count_if(*taken, [&](FoundDisk disk) { return disk.node->zone() == node.zone(); });
    for (const pb::DiskRecord& disk : node.disks()) {
      const FoundDisk found{&node, &disk};
      if (!found.up() || IsOrderedOut(disk) || !MayJoin(*taken, found, sharing) || !allowed(found))
        continue;
      Drawbacks drawbacks{.full = disk.full(),
                          .on_machine = on_machine,
                          .in_zone = in_zone,
                          .busy = IsAmong(busy, found)};
      if (repaired != nullptr) WeighForRepair(*repaired, found, &drawbacks);
      if (least && drawbacks > *least) continue;
      if (std::exchange(least, drawbacks) != drawbacks) weights = 0;
      const uint64_t weight = 1 + (disk.free_bytes() >> 20);
      weights += weight;
      if (random.Below(weights) < weight) best = found;
    }
  }
  if (best.disk != nullptr) taken->push_back(best);
  return best.disk != nullptr;
}

std::vector<uint64_t> SpreadOver(DiskFilter allowed, uint32_t count, uint64_t seed,
                                 const NodeRecords& nodes) {
  const uint32_t sharing = NeededSharing(count, nodes);
  Random random(seed);
  std::vector<FoundDisk> taken;
  std::vector<uint64_t> disks;
  while (disks.size() < count) {
    if (!AddDisk(nodes, allowed, sharing, random, &taken)) return {};
    disks.push_back(taken.back().disk->id());
  }
  return disks;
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
  const uint32_t sharing = NeededSharing(WantedCopies(nodes), nodes);
  for (const pb::Copy& copy : extent.copies()) {
    const FoundDisk found = FindDisk(nodes, copy.disk());
    if (IsFragment(copy.generation())) continue;
    if (copy.state() == pb::Copy::DAMAGED && found.up() && MayJoin(disks, found, sharing)) {
      disks.push_back(found);
    }
  }
  return disks;
}

// The fewest good files of any machine that is about to have a disk again. A reboot must not make
// the other machines double their copies. A stripe without parity cannot wait for it.
uint32_t FewestOnAwaitedMachine(const pb::ExtentRecord& extent, const NodeRecords& nodes) {
  uint32_t fewest = UINT32_MAX;
  if (extent.has_stripe() && GoodCopies(extent) == 1) return fewest;
  for (const pb::NodeRecord& node : nodes) {
    const auto is_awaited = [&](const pb::DiskRecord& disk) {
      const FoundDisk found{&node, &disk};
      return IsSound(found) &&
             (found.up() ? !found.surveyed() : disk.state() == pb::DiskRecord::AWAY);
    };
    if (absl::c_any_of(node.disks(), is_awaited))
      fewest = std::min(fewest, GoodFilesOn(node, extent));
  }
  return fewest;
}

bool IsSilentMachine(const pb::NodeRecord& node) {
  return IsMachine(node) &&
         std::ranges::count(node.disks(), pb::DiskRecord::UP, &pb::DiskRecord::state) == 0;
}

// A disk that has not shown its files may already have the generation that a new copy would get.
std::optional<uint64_t> ChooseTarget(const pb::ExtentRecord& extent, const NodeRecords& nodes,
                                     std::vector<FoundDisk> taken, size_t sharing,
                                     std::span<const uint64_t> avoided) {
  const uint32_t most = FewestOnAwaitedMachine(extent, nodes);
  const bool leaves_stripe = extent.has_stripe() && !HasUsableStripe(extent);
  // Clients write on without a dead machine. Its stand-ins leave them the last tenth of each disk,
  // unless one more loss would lose bytes.
  const bool spares_room = GoodCopies(extent) > 1 && absl::c_any_of(nodes, IsSilentMachine);
  const auto allowed = [&](FoundDisk found) {
    if (!found.surveyed() || IsAmong(avoided, found)) return false;
    const uint32_t beside = leaves_stripe ? 0 : GoodFilesOn(*found.node, extent);
    const bool tight =
        found.disk->full() || 10 * found.disk->blocks() >= 9 * CapacityOf(*found.disk);
    if (spares_room && beside > 0 && tight && !HasFile(found, extent, pb::Copy::DAMAGED))
      return false;
    return beside <= most;
  };
  Random random(extent.random());
  if (!AddDisk(nodes, allowed, sharing, random, &taken, &extent)) return std::nullopt;
  return taken.back().disk->id();
}

// The `disk_copies` of a machine that is not alone. In a new store, it was only the first to start.
uint32_t KeptDiskCopies(const std::string& name, const pb::LedgerState& state,
                        const NodeRecords& nodes, uint32_t chosen) {
  const auto own = std::ranges::find(nodes, name, &pb::NodeRecord::name);
  if (own == nodes.end() || state.awaits_machines() || CountMachines(nodes) >= own->disk_copies())
    return 0;
  return chosen == 0 || chosen >= own->disk_copies() ? own->disk_copies() : 0;
}

}  // namespace

Place PlaceOf(const pb::Copy& copy, const NodeRecords& nodes) {
  const FoundDisk found = FindDisk(nodes, copy.disk());
  return {DiskId(copy.disk()), copy.generation(),
          env::Address{found.node != nullptr ? found.node->address() : ""}};
}

uint32_t CountMachines(const NodeRecords& nodes) {
  return static_cast<uint32_t>(absl::c_count_if(nodes, IsMachine));
}

uint32_t CountDisks(const NodeRecords& nodes) {
  uint32_t disks = 0;
  for (const pb::NodeRecord& node : nodes)
    disks += static_cast<uint32_t>(absl::c_count_if(node.disks(), Stays));
  return disks;
}

uint32_t CopiesOnAMachine(const NodeRecords& nodes) {
  if (CountMachines(nodes) != 1 || MUTATION("objects-one-machine-one-copy")) return 1;
  return std::clamp(absl::c_find_if(nodes, IsMachine)->disk_copies(), 1u, kMaxCopies);
}

uint32_t WantedCopies(const NodeRecords& nodes) {
  const uint32_t machines = CountMachines(nodes);
  if (machines == 1) return std::min(CountDisks(nodes), CopiesOnAMachine(nodes));
  uint32_t copies = machines;
  for (const pb::NodeRecord& node : nodes) {
    if (node.shares_machines() && node.disk_copies() > copies && IsMachine(node))
      copies = std::min(node.disk_copies(), CountDisks(nodes));
  }
  return std::clamp(copies, 1u, kMaxCopies);
}

uint32_t GoodFilesOn(const pb::NodeRecord& node, const pb::ExtentRecord& extent) {
  return static_cast<uint32_t>(absl::c_count_if(extent.copies(), [&](const pb::Copy& copy) {
    return copy.state() == pb::Copy::GOOD &&
           std::ranges::count(node.disks(), copy.disk(), &pb::DiskRecord::id) > 0;
  }));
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
    if (!own && absl::c_any_of(node.disks(), is_elsewhere))
      return KeptDiskCopies(started.name(), state, nodes, chosen);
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
  for (const UnrecordedAbsence& absence : FindUnrecordedAbsences(nodes)) {
    if (absence.left.scheme() != 0 || std::cmp_less(absence.left.disks(), wanted))
      missing += absence.copies;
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
  // A second copy on one of two machines comes last, so that it never stands in for the other.
  const uint32_t copies = WantedCopies(nodes), machines = CountMachines(nodes);
  const uint32_t wanted = machines > 1 ? std::min(copies, machines) : copies;
  uint32_t sharing = NeededSharing(wanted, nodes);
  const uint32_t least = wanted == kMaxCopies || (wanted == 2 && request.never_alone()) ? 2 : 1;
  Random random(request.random());
  std::vector<FoundDisk> chain;
  std::vector<uint64_t> busy;
  if (!PredatesFormat6(nodes)) busy.assign(request.beside().begin(), request.beside().end());
  const auto add = [&](DiskFilter allowed) {
    return AddDisk(nodes, allowed, sharing, random, &chain, /*repaired=*/nullptr, busy);
  };
  const auto fill = [&](uint32_t length, bool avoiding) {
    const auto allowed = [&](FoundDisk found) {
      return !found.disk->full() &&
             (!avoiding || !absl::c_linear_search(request.avoid(), found.disk->id()));
    };
    const auto sound = [&](FoundDisk found) { return allowed(found) && IsSound(found); };
    const auto own = [&](FoundDisk found) {
      return found.node->name() == request.node() && sound(found);
    };
    if (chain.empty() && (nodes.size() <= wanted || !IsAboveShare(request.node(), nodes))) add(own);
    while (chain.size() < length && (add(sound) || add(allowed))) {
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
  if (copies > wanted) {
    sharing = copies - wanted;
    fill(copies, /*avoiding=*/true);
  }
  std::vector<uint64_t> disks;
  disks.reserve(chain.size());
  for (const FoundDisk found : chain) disks.push_back(found.disk->id());
  return disks;
}

std::vector<uint64_t> ChooseStripeDisks(uint32_t width,
                                        const pb::LedgerCommand::CreateExtent& request,
                                        const NodeRecords& nodes) {
  const auto allowed = [&](FoundDisk found) {
    return IsSound(found) && !found.disk->full() &&
           !absl::c_linear_search(request.avoid(), found.disk->id());
  };
  return SpreadOver(allowed, width, request.random(), nodes);
}

std::optional<uint64_t> PlanRepair(const pb::ExtentRecord& extent, const NodeRecords& nodes,
                                   std::span<const uint64_t> avoided) {
  const bool empty = extent.session() != 0 ? extent.blocks() == 0 : extent.references() == 0;
  const uint32_t good = GoodCopies(extent), wanted = WantedCopies(nodes);
  if (!extent.sealed() || empty || HasAllCopies(extent, nodes)) return std::nullopt;
  std::vector<FoundDisk> counting = CountingDisks(extent, nodes);
  if (HasUsableStripe(extent)) {
    if (good > 1 && counting.size() >= SchemeOf(extent).width()) return std::nullopt;
    return ChooseTarget(extent, nodes, std::move(counting), SIZE_MAX, avoided);
  }
  if (good > 1 && counting.size() >= wanted) return std::nullopt;
  // Too few fragments are worth copying only when no other can return.
  const std::vector<pb::Copy> sources = ReadableCopies(extent);
  const auto is_up = [&](const pb::Copy& copy) { return FindDisk(nodes, copy.disk()).up(); };
  if (sources.empty() ||
      (!absl::c_all_of(sources, is_up) && !BlocksOutOfReach(extent, nodes).empty()))
    return std::nullopt;
  const size_t sharing = CopiesOnAMachine(nodes) > 1 ? SIZE_MAX : NeededSharing(wanted, nodes);
  // Machines without any copy come first, because even a partial one helps there.
  if (std::vector<FoundDisk> keeping = KeepingDisks(extent, nodes); keeping.size() < wanted) {
    const auto target = ChooseTarget(extent, nodes, std::move(keeping), sharing, avoided);
    if (target && !FindDisk(nodes, *target).disk->full()) return target;
  }
  return ChooseTarget(extent, nodes, std::move(counting),
                      /*sharing=*/SIZE_MAX, avoided);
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

std::vector<uint64_t> SpreadDisks(uint32_t count, uint64_t seed, const NodeRecords& nodes,
                                  std::span<const uint64_t> avoided) {
  const auto sound = [&](FoundDisk found) {
    return found.surveyed() && IsSound(found) && !IsAmong(avoided, found);
  };
  return SpreadOver(sound, count, seed, nodes);
}

bool WantsPartialCopy(const pb::ExtentRecord& extent, const NodeRecords& nodes, uint64_t disk) {
  const std::vector<FoundDisk> keeping = KeepingDisks(extent, nodes);
  return !HasUsableStripe(extent) && keeping.size() < WantedCopies(nodes) &&
         MayJoin(keeping, FindDisk(nodes, disk), NeededSharing(WantedCopies(nodes), nodes));
}

Result<uint64_t> PlanRefill(const pb::ExtentRecord& extent, const NodeRecords& nodes) {
  // A repair on another disk would drop the refill's copy.
  std::optional<uint64_t> disk = PlanRepair(extent, nodes);
  if (!disk) disk = ChooseTarget(extent, nodes, {}, /*sharing=*/0, {});
  if (!disk)
    return Status(StatusCode::kUnavailable, "no disk for objects is up; give a member --disk");
  // A restore must leave the reserve to the coding that follows it.
  const FoundDisk found = FindDisk(nodes, *disk);
  if (found.disk->full() && !HasFile(found, extent, pb::Copy::DAMAGED))
    return Status(StatusCode::kResourceExhausted, "the disks for objects are full; add one");
  return *disk;
}

bool ShouldRetire(const pb::ExtentRecord& extent, const NodeRecords& nodes) {
  const uint32_t good = GoodCopies(extent);
  if (good < static_cast<uint32_t>(extent.copies_size())) return true;
  std::vector<FoundDisk> sound = CountingDisks(extent, nodes);
  if (absl::c_any_of(sound, [](FoundDisk found) { return IsOrderedOut(*found.disk); })) return true;
  const uint32_t wanted = WantedCopies(nodes), sharing = NeededSharing(wanted, nodes);
  if (CountSharing(sound) > sharing) return true;  // a machine has come
  std::erase_if(sound, [](FoundDisk found) { return !IsSound(found); });
  const auto takes = [](FoundDisk found) {
    return found.surveyed() && IsSound(found) && !found.disk->full();
  };
  Random random(extent.random());
  return sound.size() < wanted && AddDisk(nodes, takes, sharing, random, &sound);
}

}  // namespace cairn::objects
