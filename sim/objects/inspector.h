// Inspector: compares the records with the holds of backups, and with the files on the simulated disks. It
// also damages those files, because it must know which damage is the product's own.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <utility>

#include "sim/checkers/violations.h"
#include "sim/counts.h"
#include "sim/objects/records.h"
#include "src/env/sim/world.h"

namespace cairn::sim::bucket {

// All `records` must include every committed entry. The members are the world's first hosts.
class Inspector {
 public:
  Inspector(env::sim::World& world, Violations& violations, Counts& counts)
      : world_(world), violations_(violations), counts_(counts) {}

  // These checks hold at every moment.
  void Check(const Records& records);
  // Why garbage collection and repair are not finished. Empty if they are.
  std::string Unfinished(const Records& records);
  // Which good copy still lacks a named block. Empty: none.
  std::string Unrepaired(const Records& records);

  // These two leave an intact copy of each extent. They do nothing if they cannot.
  void DamageBlock(const Records& records, Random& random);
  // At most once in a run. Returns the disk's member.
  std::optional<size_t> EmptyDisk(const Records& records, Random& random);

 private:
  void CheckHolds(const Records& records);
  void CheckBlocks(const Records& records, uint64_t extent, const std::set<uint32_t>& live);
  std::string UnfinishedCopies(const Records& records, uint64_t extent,
                               const std::set<uint32_t>& live);
  std::string StrayFile(const Records& records);
  bool Intact(uint64_t extent, const pb::Copy& copy) const;
  bool SurvivesLossOf(const Records& records, uint64_t extent, uint64_t disk) const;
  env::sim::Disk& MediumOf(const Records& records, uint64_t disk);

  env::sim::World& world_;
  Violations& violations_;
  Counts& counts_;
  uint64_t emptied_ = 0;                                       // a disk
  std::map<uint64_t, std::pair<uint64_t, uint32_t>> damaged_;  // by extent: disk and generation
  std::set<uint64_t> ever_named_;                              // extents
  std::set<Named> kept_;  // what owners have named during a freeze, or until a backup was saved
};

}  // namespace cairn::sim::bucket
