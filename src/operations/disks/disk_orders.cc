#include "src/operations/disks/disk_orders.h"

#include <algorithm>
#include <string>
#include <utility>

#include "src/base/quoted.h"
#include "src/cluster/monitor/words.h"
#include "src/env/file.h"
#include "src/objects/ledger/stripes.h"

namespace cairn::objects {
namespace {

using pb::DiskRecord;

Status NotNow(std::string why) { return {StatusCode::kFailedPrecondition, std::move(why)}; }

Result<std::vector<uint64_t>> ChosenDisks(const NodeRecords& nodes, const diskspb::Choice& choice) {
  const auto node = std::ranges::find(nodes, choice.node(), &pb::NodeRecord::name);
  Status no_machine(StatusCode::kNotFound,
                    "no machine " + Quoted(choice.node()) + " has disks; see `cairn node ls`");
  if (node == nodes.end()) return no_machine;
  std::vector<uint64_t> disks;
  for (const DiskRecord& disk : node->disks()) {
    const bool named = choice.path().empty() || disk.path() == env::NormalPath(choice.path());
    if (named && disk.state() != DiskRecord::REMOVED) disks.push_back(disk.id());
  }
  if (!disks.empty()) return disks;
  // A removed machine keeps its record until no extent names its disks.
  if (choice.path().empty()) return no_machine;
  return Status(StatusCode::kNotFound, Quoted(choice.node()) + " has no disk " +
                                           Quoted(choice.path()) + "; see `cairn disk ls`");
}

// It refuses what certainly cannot work. Zones and uneven machines may still hold a drain up.
Status MayDrain(const Figures& figures, const std::vector<uint64_t>& chosen, bool fewer_copies) {
  if (figures.frozen) return NotNow("no copy moves until `cairn objects resume`");
  NodeRecords after = figures.nodes;
  uint64_t leaving = 0, room = 0;
  bool changes = false, stays = false;
  for (const uint64_t id : chosen) {
    changes |= after.Find(id).disk->drain() != DiskRecord::ORDERED;
    after.Change(id)->set_drain(DiskRecord::ORDERED);
  }
  for (const pb::NodeRecord& node : after) {
    for (const DiskRecord& disk : node.disks()) {
      if (disk.drain() == DiskRecord::ORDERED) {
        leaving += disk.blocks() * kBlockBytes;
      } else if (disk.state() == DiskRecord::UP) {
        stays = true;
        room += disk.free_bytes();
      }
    }
  }
  if (!changes) return OkStatus();
  if (!stays) return NotNow("no other disk is up; add one first");
  for (const pb::Stripe& stripe : figures.stripes) {
    const Scheme scheme = Scheme::Of(stripe.scheme());
    if (fewer_copies || scheme.width() <= WidestStripe(after)) continue;
    return NotNow("stripes of " + scheme.name() +
                  " would no longer fit, and share machines or become copies, which need more "
                  "room; add a disk or a machine first, or give --fewer-copies");
  }
  const uint32_t wanted = WantedCopies(after);
  if (wanted < figures.wanted_copies) {
    if (fewer_copies) return OkStatus();
    return NotNow("each byte would then have " + monitor::Counted(wanted, "copy", "copies") +
                  " instead of " + std::to_string(figures.wanted_copies) +
                  "; add a disk or a machine first, or give --fewer-copies");
  }
  // The first machine may keep as many copies as there were on several.
  const uint32_t spanned = std::min(CountMachines(figures.nodes), kMaxCopies);
  if (const uint32_t left = CountMachines(after); left < spanned && !fewer_copies) {
    return NotNow("each byte would then be on " + monitor::Counted(left, "machine", "machines") +
                  " instead of " + std::to_string(spanned) +
                  "; add a machine first, or give --fewer-copies");
  }
  if (leaving <= room) return OkStatus();
  return NotNow(monitor::Size(leaving) + " would have to move, but the other disks have " +
                monitor::Size(room) + " free; add a disk first");
}

}  // namespace

Result<DiskOrder> OrderDrain(const Figures& figures, const diskspb::Choice& choice) {
  Result<std::vector<uint64_t>> disks = ChosenDisks(figures.nodes, choice);
  if (!disks.ok()) return disks.status();
  if (!choice.cancel()) {
    if (Status s = MayDrain(figures, *disks, choice.fewer_copies()); !s.ok()) return s;
  }
  DiskOrder order{*std::move(disks), {}};
  order.command.mutable_drain()->set_drain(choice.cancel() ? DiskRecord::NONE
                                                           : DiskRecord::ORDERED);
  for (const uint64_t disk : order.disks) order.command.mutable_drain()->add_disks(disk);
  return order;
}

// The command names each disk's turn, so it does nothing to one that returns meanwhile.
Result<DiskOrder> OrderRemoval(const Figures& figures, const diskspb::Choice& choice) {
  Result<std::vector<uint64_t>> disks = ChosenDisks(figures.nodes, choice);
  if (!disks.ok()) return disks.status();
  DiskOrder order{*std::move(disks), {}};
  for (const uint64_t id : order.disks) {
    DiskRecord disk = *FindDisk(figures.nodes, id).disk;
    if (disk.state() == DiskRecord::UP) {
      return NotNow("the disk " + Quoted(disk.path()) + " still answers; " +
                    (IsDrained(disk) ? "take it out, or stop its machine, and wait 5 s"
                                     : "empty it first with `cairn disk drain`"));
    }
    if (!choice.force() && disk.copies() > disk.dropped() &&
        (figures.counting || figures.extents_without_good_copy > 0)) {
      return NotNow(
          "it may have the last copy of some bytes; see `cairn objects drop-lost --dry-run`, and "
          "add --force if it will never return");
    }
    disk.set_state(DiskRecord::REMOVED);
    *order.command.mutable_update_disks()->add_disks() = std::move(disk);
  }
  return order;
}

}  // namespace cairn::objects
