// What `cairn leave` decides. Nothing here reads a file, calls the cluster, or prints.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "proto/cairn/monitor.pb.h"
#include "src/operations/setup/inventory.h"

namespace cairn::setup {

struct Erasure {
  enum class Extent : uint8_t { kTree, kIfEmpty, kLogFiles };

  std::string path;
  std::string place;     // what the question names for it: its folder without links, or the file
  bool as_owner = true;  // false: it is in /etc, and belongs to root
  Extent extent = Extent::kTree;
  std::string disk = {};  // if this disk is kept, so is the path

  friend bool operator==(const Erasure&, const Erasure&) = default;
};

// The part's process is stopped, and then its files are erased in this order.
struct Removal {
  pki::Role role = pki::Role::kMember;
  std::string lock_file;
  std::vector<Erasure> erasures;

  friend bool operator==(const Removal&, const Removal&) = default;
};

struct LeavePlan {
  // What must happen before anything is erased.
  enum class First : uint8_t {
    kNothing,      // an interrupted command has taken the machine out already
    kSkipCluster,  // --force
    kCheckUnused,  // the cluster ends, so it must hold nothing
    kTakeOut,      // the cluster drains the disks, and gives the machine up
  };

  First first = First::kNothing;
  bool ends_cluster = false;
  std::vector<Removal> removals;

  friend bool operator==(const LeavePlan&, const LeavePlan&) = default;
};

LeavePlan PlanLeave(const Inventory& found, bool force);
// It names the place of each erasure.
std::string QuestionOf(const LeavePlan& plan);
// The disks whose bytes the cluster may still need. `drained` are those that it has given up.
std::vector<std::string> DisksInDoubt(const Inventory& found, const LeavePlan& plan,
                                      const std::vector<std::string>& drained);
LeavePlan WithoutDisks(LeavePlan plan, const std::vector<std::string>& kept);

// What would be lost with a cluster's only member. Users and settings do not count.
std::vector<std::string> ContentsOf(const cairnpb::Report& report, bool has_buckets);

// This machine's member in `report`, or null if the cluster has none here. An error: it must stay.
Result<const cairnpb::Member*> MemberToRemove(const Inventory& found,
                                              const cairnpb::Report& report);

struct DrainPlan {
  bool drains = false;
  bool moves_bytes = false;
  bool allows_fewer_copies = false;
};
// `disks` are the part's, and not empty. `fewer_copies` is the flag.
Result<DrainPlan> PlanDrain(const Part& part, const std::vector<cairnpb::Objects::Disk>& disks,
                            bool runs, bool fewer_copies);

}  // namespace cairn::setup
