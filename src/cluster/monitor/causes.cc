#include "src/cluster/monitor/causes.h"

#include <algorithm>
#include <string>

namespace cairn::monitor {
namespace {

class Causes {
 public:
  explicit Causes(const cairnpb::Report& report) : report_(report) {}

  std::string Of(const std::string& code) const {
    if (code == "store_degraded") return OfStores(cairnpb::Store::DEGRADED);
    if (code == "objects_disk_away") return OfDisks(Disk::AWAY);
    if (code == "objects_disk_lost") return OfDisks(Disk::LOST);
    if (code == "store_no_leader") return OfStores(cairnpb::Store::NO_LEADER);
    if (code == "one_copy" && Has("member_down")) return "member_down";
    if (code == "requests_fail" && Has("no_majority")) return "no_majority";
    if (code == "objects_lack_copies" || code == "objects_counting" ||
        code == "objects_share_machines") {
      for (const char* disks : {"objects_disk_away", "objects_disk_lost"}) {
        if (Has(disks)) return Of(disks).empty() ? disks : Of(disks);
      }
    }
    return "";
  }

 private:
  using Copy = cairnpb::Store::Copy;
  using Disk = cairnpb::Objects::Disk;

  bool Has(const char* code) const {
    return std::ranges::count(report_.problems(), code, &cairnpb::Problem::code) > 0;
  }
  // False: the member is not to blame.
  bool Blame(const std::string& name, std::string* cause) const {
    const auto member = std::ranges::find(report_.members(), name, &cairnpb::Member::name);
    if (member == report_.members().end()) return false;
    *cause = member->state() == cairnpb::Member::DOWN        ? "member_down"
             : member->state() == cairnpb::Member::STOPPED   ? "member_stopped"
             : member->state() == cairnpb::Member::UNSTARTED ? "member_unstarted"
                                                             : "";
    return !cause->empty();
  }
  bool BlameCopies(const cairnpb::Store& store, std::string* cause) const {
    const auto explained = [&](const Copy& copy) {
      const bool works = copy.state() == Copy::LEADER || copy.state() == Copy::FOLLOWER ||
                         copy.state() == Copy::WITNESS || copy.state() == Copy::LEAVING;
      return works || Blame(copy.member(), cause);
    };
    return std::ranges::all_of(store.copies(), explained) &&
           std::ranges::all_of(store.shards(),
                               [&](const auto& shard) { return BlameCopies(shard, cause); });
  }
  std::string OfStores(cairnpb::Store::State state) const {
    std::string cause;
    for (const cairnpb::Store& store : report_.stores()) {
      if (store.state() != state) continue;
      cause.clear();
      if (!BlameCopies(store, &cause) || cause.empty()) return "";
    }
    return cause;
  }
  std::string OfDisks(Disk::State state) const {
    std::string cause;
    for (const Disk& disk : report_.objects().disks()) {
      if (disk.state() == state && !Blame(disk.member(), &cause)) return "";
    }
    return cause;
  }

  const cairnpb::Report& report_;
};

}  // namespace

void FindCauses(cairnpb::Report* report) {
  for (cairnpb::Problem& problem : *report->mutable_problems())
    problem.set_cause(Causes(*report).Of(problem.code()));
}

}  // namespace cairn::monitor
