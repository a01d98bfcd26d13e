#include "src/cluster/monitor/risks.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "src/cluster/monitor/certificates.h"
#include "src/cluster/monitor/words.h"

namespace cairn::monitor {
namespace {

using cairnpb::Disk;
using cairnpb::Member;
using cairnpb::Problem;
using cairnpb::Report;
using cairnpb::Store;

// packaging/monitoring/alerts.yml has the same limits.
constexpr int64_t kClockNoticeMs = 1000;
constexpr int64_t kClockWarningMs = 60'000;
constexpr uint64_t kMiB = 1 << 20;

void CheckDisk(const std::string& name, const Disk& disk, Risks& found) {
  const uint64_t total = disk.total_bytes();
  // A tenth is too little on a small disk, where the log alone needs more, and too much on a huge one.
  const uint64_t low = std::clamp(total / 10, std::min(total / 2, 256 * kMiB), 20'480 * kMiB);
  // Before new data is refused: that is at mvcc's ReserveBytes plus the data in memory.
  const bool full = disk.free_bytes() < std::min({total / 2, total / 10 + 128 * kMiB, 384 * kMiB});
  if (!full && disk.free_bytes() >= low) return;
  found.push_back({full ? "a disk is nearly full" : "a disk is low on space",
                   disk.path(),
                   {full ? Problem::WARNING : Problem::NOTE, full ? "disk_nearly_full" : "disk_low",
                    "The disk of " + name + " has only " + Size(disk.free_bytes()) + " of " +
                        Size(total) + " free, for " + disk.path() + ".",
                    "Free space there, or enlarge the disk. New data needs room on a majority of "
                    "the data disks, and a member stops when a disk is full. "
                    "Delete none of its files but member/reserve.",
                    "docs/operating/monitoring.md#disk-space"}});
}

// Each disk is measured by itself, and others write meanwhile.
bool SeemOneDisk(const Disk& a, const Disk& b) {
  const uint64_t apart =
      std::max(a.free_bytes(), b.free_bytes()) - std::min(a.free_bytes(), b.free_bytes());
  return a.total_bytes() == b.total_bytes() && apart < kMiB;
}

// The clock in the middle counts as right, so all members blame the same one.
void CheckClocks(const Report& report, Risks& found) {
  std::vector<const Member*> members;
  for (const Member& member : report.members()) {
    if (member.has_clock_ahead_ms()) members.push_back(&member);
  }
  if (members.empty()) return;
  std::ranges::sort(members, {},
                    [](const Member* m) { return std::pair(m->clock_ahead_ms(), m->name()); });
  const Member& middle = *members[(members.size() - 1) / 2];
  for (const Member* member : members) {
    const int64_t ahead_ms = member->clock_ahead_ms() - middle.clock_ahead_ms();
    if (std::abs(ahead_ms) < kClockNoticeMs) continue;
    const bool tokens = report.users() && std::abs(ahead_ms) >= kClockWarningMs;
    found.push_back(
        {"the members' clocks differ",
         member->id(),
         {tokens ? Problem::WARNING : Problem::NOTE, "clocks_differ",
          "The clock of " + member->name() + " is " + Span((std::abs(ahead_ms) + 500) / 1000) +
              (ahead_ms > 0 ? " ahead of" : " behind") + " that of " + middle.name() +
              (tokens ? ". One member may refuse the tokens of another." : "."),
          "Synchronise the clocks of all members, for example with chrony.",
          "docs/operating/monitoring.md#clocks"}});
  }
}

void CheckAccess(const Report& report, Risks& found) {
  if (!HasUsers(report)) return;
  std::vector<std::string> open;
  for (const Store& store : report.stores()) {
    if (store.has_users() && !store.users()) open.push_back(store.name());
  }
  if (!report.users()) open.insert(open.begin(), "default");
  if (!open.empty()) {
    found.push_back({"a store is open to everybody",
                     "stores",
                     {Problem::NOTE, "store_open",
                      TheStoresHave(open) +
                          " users switched off. Such a store is open to everybody, and anybody can "
                          "become its root." +
                          (report.users() ? ""
                                          : " The root of the default store can save and remove "
                                            "all stores, also those with users of their own."),
                      "`cairn user ls` shows what anybody may do. Run `cairn user close` to revoke "
                      "that.",
                      "docs/operating/stores.md#keeping-tenants-apart"}});
  }
}

}  // namespace

Risks RisksOfMachine(const std::string& name, const cairnpb::Machine& machine, int64_t now_ms) {
  Risks found = RisksOfCertificates(name, machine, now_ms);
  for (int i = 0; i < machine.disks_size(); ++i) {
    if (i == 0 || !SeemOneDisk(machine.disks(0), machine.disks(i)))
      CheckDisk(name, machine.disks(i), found);
  }
  return found;
}

bool HasUsers(const Report& report) {
  return report.users() || std::ranges::any_of(report.stores(), &Store::users);
}

Risks RisksOfCluster(const Report& report) {
  Risks found;
  CheckClocks(report, found);
  CheckAccess(report, found);
  return found;
}

}  // namespace cairn::monitor
