#include "src/operations/setup/leave_plan.h"

#include <algorithm>

#include "src/base/invalid.h"
#include "src/base/log.h"
#include "src/base/text.h"
#include "src/cluster/monitor/words.h"

namespace cairn::setup {
namespace {

// Folders that the operator has named may be mount points, or hold other files. So only Cairn's names go.
// TakeInventory knows a part by its configuration file, and an unfinished one by its keys. So these go last.
std::vector<Erasure> ErasuresOf(const Inventory& found, const Part& part) {
  using enum Erasure::Extent;
  const Layout& at = part.layout;
  std::vector<Erasure> all;
  const auto real = [&found](const std::string& folder) {
    const auto known = found.real_paths.find(folder);
    return known != found.real_paths.end() ? known->second : folder;
  };
  const auto add = [&](const std::string& folder, std::string_view names,
                       const std::string& disk = "") {
    for (const std::string_view name : Split(names, ' '))
      all.push_back(
          {.path = folder + "/" + std::string(name), .place = real(folder), .disk = disk});
  };
  const auto add_setting = [&](const std::string& file) {
    const std::string place = IsBelow(file, at.etc_dir()) ? at.etc_dir() : file;
    all.push_back({.path = file, .place = place, .as_owner = false});
  };

  add(at.home(),
      at.is_member() ? "audit init.log" : "tasks disks members worker.lock data-node.lock");
  if (at.is_member() && !part.wal_dir.empty()) {
    all.push_back({.path = part.wal_dir, .place = real(part.wal_dir), .extent = kLogFiles});
    add(part.wal_dir, "LOCK");
  }
  for (const std::string& disk : part.disks)
    add(disk, "extents identity identity.copy identity.new lock", disk);
  if (at.is_member()) add(part.data_dir, "member");
  // The default disk may be a link, which the operator needs to find a disk that is kept.
  for (const std::string& folder : {at.data_dir(), at.default_disk()})
    all.push_back({.path = folder, .place = real(at.home()), .extent = kIfEmpty, .disk = folder});
  if (at.is_member()) {
    for (const char* name : {"ca.pem", "client.yml", "client.sh"}) add_setting(at.EtcFile(name));
  } else {
    add_setting(at.token_file());
    if (part.has_defaults_file) add_setting(at.defaults_file());
  }
  add(at.home(), "pki");
  if (part.finished) add_setting(at.config_file());
  return all;
}

Status CheckMajority(const cairnpb::Report& report, const cairnpb::Member& self) {
  using cairnpb::Member;
  for (const cairnpb::Store& store : report.stores()) {
    if (store.kind() != "files" || report.members_size() != 2 || store.moving() ||
        std::ranges::count(store.copies(), self.name(), &cairnpb::Store::Copy::member) == 0)
      continue;
    return Invalid(
        "the store `files` needs both of the two members for its majority; join another member "
        "first, or see docs/operating/setup.md#leaving");
  }
  std::vector<std::string> away;
  size_t voters = 0;
  for (const Member& other : report.members()) {
    if (&other == &self || other.role() == Member::LEARNER || other.role() == Member::JOINING)
      continue;
    ++voters;
    if (other.state() == Member::DOWN || other.state() == Member::STOPPED ||
        other.state() == Member::UNSTARTED)
      away.push_back(other.name());
  }
  if (away.size() * 2 < voters) return OkStatus();
  return Invalid("without this member, the cluster would have no majority; first start or remove " +
                 (away.empty() ? "the members that join" : monitor::Listed(away)));
}

}  // namespace

LeavePlan PlanLeave(const Inventory& found, bool force) {
  using enum LeavePlan::First;
  LeavePlan plan;
  if (const Part* member = found.member()) {
    plan.ends_cluster = found.identity ? found.identity->alone() && found.known_members <= 1
                                       : member->members.size() <= 1;
  }
  if (!found.is_out)
    plan.first = force ? kSkipCluster : plan.ends_cluster ? kCheckUnused : kTakeOut;
  for (const Part& part : found.parts)
    plan.removals.push_back({part.layout.role(), part.lock_file(), ErasuresOf(found, part)});
  return plan;
}

std::string QuestionOf(const LeavePlan& plan) {
  if (plan.removals.empty()) return "Finish leaving?";
  std::vector<std::string> names, places;
  for (const Removal& removal : plan.removals) names.push_back(pki::NameOf(removal.role));
  for (const bool as_owner : {true, false}) {  // the data is named before the settings
    for (const Removal& removal : plan.removals) {
      for (const Erasure& each : removal.erasures) {
        const auto has_it = [&each](const std::string& place) {
          return IsBelow(each.place, place);
        };
        if (each.as_owner == as_owner && std::ranges::none_of(places, has_it))
          places.push_back(each.place);
      }
    }
  }
  return std::string(plan.ends_cluster ? "This is the cluster's only member, so the cluster ends. "
                                       : "") +
         "Take out this machine's " + monitor::Listed(names) +
         ", and delete the settings, keys and data in " + monitor::Listed(places) + "?";
}

std::vector<std::string> DisksInDoubt(const Inventory& found, const LeavePlan& plan,
                                      const std::vector<std::string>& drained) {
  std::vector<std::string> disks;
  if (plan.first == LeavePlan::First::kSkipCluster) return disks;
  for (const Part& part : found.parts) {
    // Only a finished member has told what its cluster holds.
    if (plan.ends_cluster && part.layout.is_member() && part.finished) continue;
    for (const std::string& disk : part.disks) {
      if (std::ranges::count(drained, disk) == 0) disks.push_back(disk);
    }
  }
  return disks;
}

LeavePlan WithoutDisks(LeavePlan plan, const std::vector<std::string>& kept) {
  for (Removal& removal : plan.removals) {
    std::erase_if(removal.erasures,
                  [&kept](const Erasure& each) { return std::ranges::count(kept, each.disk) > 0; });
  }
  return plan;
}

std::vector<std::string> ContentsOf(const cairnpb::Report& report, bool has_buckets) {
  std::vector<std::string> contents;
  if (report.members_size() > 1) contents.emplace_back("other members");
  if (report.objects().nodes_size() > 1) contents.emplace_back("data nodes");
  if (report.keys() > 0) contents.emplace_back("keys");
  constexpr int64_t kKeysOfEmptyTree = 6;  // ZooKeeper's own nodes
  for (const cairnpb::Store& store : report.stores()) {
    if (store.kind() == "zookeeper") {
      if (store.keys() > kKeysOfEmptyTree) contents.emplace_back("nodes of ZooKeeper");
    } else if (store.kind() != "files" && contents.size() < 5) {
      contents.push_back("the store " + monitor::Printable(store.name()));
    }
  }
  if (has_buckets) contents.emplace_back("buckets");
  return contents;
}

Result<const cairnpb::Member*> MemberToRemove(const Inventory& found,
                                              const cairnpb::Report& report) {
  const Part* const own = found.member();
  // A member that has never run, or has lost its data, is known only by its address.
  const auto self = std::ranges::find_if(report.members(), [&](const cairnpb::Member& member) {
    if (found.identity) return member.id() == log::Hex(found.identity->self.value);
    return own != nullptr && std::ranges::count(member.peer_urls(), own->peer_url) > 0;
  });
  if (self == report.members().end()) return static_cast<const cairnpb::Member*>(nullptr);
  if (Status s = CheckMajority(report, *self); !s.ok()) return s;
  return &*self;
}

Result<DrainPlan> PlanDrain(const Part& part, const std::vector<cairnpb::Objects::Disk>& disks,
                            bool runs, bool fewer_copies) {
  const bool moves = std::ranges::any_of(disks, [](const cairnpb::Objects::Disk& disk) {
    return disk.copies() > 0 && disk.state() != cairnpb::Objects::Disk::DRAINED;
  });
  if (moves && !runs) {
    return Invalid("the " + part.layout.name() +
                   " does not run, so its disks' bytes cannot be copied; start it. "
                   "If it cannot run, give its disks up with `cairn node rm " +
                   disks.front().member() + "`");
  }
  // Empty disks are drained too, so that they stay empty.
  return DrainPlan{
      .drains = runs, .moves_bytes = moves, .allows_fewer_copies = fewer_copies || !moves};
}

}  // namespace cairn::setup
