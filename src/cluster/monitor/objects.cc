#include "src/cluster/monitor/objects.h"

#include <algorithm>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "src/cluster/monitor/words.h"

namespace cairn::monitor {
namespace {

using cairnpb::Objects;

void WarnOfObjects(const char* code, std::string what, std::string advice, Findings& found,
                   cairnpb::Problem::Severity severity = cairnpb::Problem::WARNING) {
  found.push_back(
      {severity, code, std::move(what), std::move(advice), "docs/operating/objects.md#status"});
}

void CheckDisksOfObjects(const Objects& objects, Findings& found) {
  const auto warn = [&](Objects::Disk::State state, const char* code, const std::string& what,
                        const char* advice) {
    std::vector<std::string> disks;
    for (const Objects::Disk& disk : objects.disks()) {
      if (disk.state() == state) disks.push_back(disk.path() + " of " + disk.member());
    }
    if (disks.empty()) return;
    const bool one = disks.size() == 1;
    const bool planned = state == Objects::Disk::DRAINING || state == Objects::Disk::DRAINED;
    WarnOfObjects(
        code, (one ? "The disk " : "The disks ") + Listed(disks) + (one ? " is " : " are ") + what,
        advice, found, planned ? cairnpb::Problem::NOTE : cairnpb::Problem::WARNING);
  };
  warn(Objects::Disk::AWAY, "objects_disk_away", "away.",
       "Start its machine, or mount it. Check that the members reach its data port. "
       "If it will never return, run `cairn disk rm`.");
  warn(Objects::Disk::LOST, "objects_disk_lost", "lost, after a long time away.",
       objects.extents_without_good_copy() > 0
           ? "Bring it back. It may have the only copy of some bytes."
           : "Bring it back, put an empty one in its place, or run `cairn disk rm`.");
  warn(Objects::Disk::FULL, "objects_disk_full", "full.",
       "Add a disk to its machine, drain it, or delete objects.");
  const bool full =
      std::ranges::count(objects.disks(), Objects::Disk::FULL, &Objects::Disk::state) > 0;
  if (full && objects.backup_bytes() > 0) {
    found.push_back({cairnpb::Problem::WARNING, "objects_held_by_backups",
                     "Backups keep " + Size(objects.backup_bytes()) +
                         " of deleted objects and files on the disks.",
                     "If those backups may lose these bytes, run this, and make a new backup:",
                     "docs/operating/objects.md#backups", "cairn objects release"});
  }
  warn(Objects::Disk::FAILING, "objects_disk_failing", "failing.",
       "Its copies move away, if other disks can take them. Add one, or replace it.");
  warn(Objects::Disk::DRAINING, "objects_disk_draining", "being drained.",
       "`cairn disk ls` shows how many copies are left.");
  warn(Objects::Disk::DRAINED, "objects_disk_drained", "drained, and may be taken out.",
       "Afterwards, put an empty one in its place, or run `cairn disk rm`.");
  if (objects.disks().empty()) {
    WarnOfObjects("objects_no_disk", "No disk for objects is known, so uploads fail.",
                  "If this lasts, start a member with --disk, and read its log.", found);
  }
}

bool KeepsCopies(const Objects::Disk& disk) {
  return disk.state() != Objects::Disk::REMOVED && disk.state() != Objects::Disk::DRAINING &&
         disk.state() != Objects::Disk::DRAINED;
}

// Whether fewer machines may fail than their number and the copies would allow.
bool CopiesShareMachines(const Objects& objects) {
  std::set<std::string> machines;
  for (const Objects::Disk& disk : objects.disks()) {
    if (KeepsCopies(disk)) machines.insert(disk.member());
  }
  const Objects::Tolerance& may = objects.may_fail();
  return may.machines() < may.disks() && size_t{may.machines()} + 1 < machines.size();
}

// Nobody expects more of one member with one disk, so that is only a note.
void CheckSingleCopy(const cairnpb::Report& report, Findings& found) {
  const Objects& objects = report.objects();
  if (objects.wanted_copies() != 1 || objects.disks().empty()) return;
  const auto disks = std::ranges::count_if(objects.disks(), KeepsCopies);
  WarnOfObjects(
      "objects_one_copy",
      "The bytes of objects and files have only one copy. A disk that fails loses them.",
      disks > 1 ? "Add a machine with a disk. Or make room, or give --disk-copies."
                : "Give --disk to further members, or add a disk or a data node.",
      found,
      report.members_size() > 1 || disks > 1 ? cairnpb::Problem::WARNING : cairnpb::Problem::NOTE);
}

void CheckCopiesOfObjects(const Objects& objects, Findings& found) {
  if (objects.extents_without_good_copy() > 0) {
    found.push_back(
        {cairnpb::Problem::WARNING, "objects_unreadable",
         Counted(objects.extents_without_good_copy(), "extent has", "extents have") +
             " no good copy. Some objects or files cannot be read.",
         "Bring back the disks that are away, or run `cairn repository refill --repository=PLACE`. "
         "This names what is still lost, and drops it without --dry-run:",
         "docs/operating/disks.md#lost-bytes", "cairn objects drop-lost --dry-run"});
  }
  if (objects.missing_copies() > 0) {
    WarnOfObjects(
        "objects_lack_copies",
        "The bytes of objects lack " + Counted(objects.missing_copies(), "copy", "copies") +
            " of extents.",
        "They are made again by themselves, if a disk without one has room. Otherwise add a disk.",
        found);
  } else if (objects.counting() && objects.extents() > 0) {
    WarnOfObjects("objects_counting", "A disk has come or gone, and its copies are being counted.",
                  "Wait a moment.", found);
  } else if (CopiesShareMachines(objects)) {
    WarnOfObjects(
        "objects_share_machines",
        "Some copies or fragments share a machine, so " +
            Counted(objects.may_fail().machines(), "machine", "machines") + " may fail.",
        "They spread if other machines have room. If this lasts, add a disk or a machine.", found);
  }
}

}  // namespace

std::string CodingLine(const Objects& objects) {
  if (!objects.has_may_fail()) return "erasure coding needs format version 5";
  const Objects::Tolerance& may = objects.may_fail();
  std::string line = Counted(may.disks(), "disk", "disks") + ", " +
                     Counted(may.machines(), "machine", "machines") + " or " +
                     Counted(may.zones(), "zone", "zones") + " may fail; coding " +
                     objects.coding();
  if (objects.coding() != "off" && objects.coding() != objects.scheme())
    line += " (" + (objects.scheme().empty() ? "no stripe fits" : objects.scheme()) + ")";
  if (objects.scheme().empty() && objects.coded_extents() == 0) return line;
  return line + ", " + Grouped(objects.coded_extents()) + " of " +
         Counted(objects.extents(), "extent", "extents") + " coded" +
         (objects.dead_bytes() > 0 ? ", " + Size(objects.dead_bytes()) + " dead in stripes" : "");
}

void CheckObjects(const cairnpb::Report& report, Findings& found) {
  const auto check = [&](const auto& machine) {
    for (const std::string& disk : machine.unusable_disks()) {
      WarnOfObjects("objects_disk_unusable", machine.name() + " cannot use its disk " + disk + ".",
                    "It tries again by itself, once the cause is gone.", found);
    }
  };
  for (const cairnpb::Member& member : report.members()) check(member);
  for (const Objects::Node& node : report.objects().nodes()) check(node);
  if (!report.has_objects()) return;
  CheckDisksOfObjects(report.objects(), found);
  CheckCopiesOfObjects(report.objects(), found);
  CheckSingleCopy(report, found);
}

}  // namespace cairn::monitor
