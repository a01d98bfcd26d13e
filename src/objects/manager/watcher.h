// DiskWatcher: asks each node for a report, and records which disks are up, full, away,
// lost or failing.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "src/objects/chain/node_client.h"
#include "src/objects/manager/context.h"

namespace cairn::objects {

class DiskWatcher {
 public:
  DiskWatcher(ManagerContext& context, background::Runner& runner);
  // Call it at each tick.
  void FollowNodes();

 private:
  env::Routine<Status> Watch(const std::string& name, background::Job& job);
  env::Routine<Status> Review();
  std::vector<pb::LedgerCommand> CommandsFor(const std::string& name, const NodeReport& report);
  // `report` is null if the disk does not work.
  pb::DiskRecord::State Judge(const pb::NodeRecord& node, const pb::DiskRecord& disk,
                              const DiskReport* report);
  // Whether the system has failed the disk since its last report.
  bool HasNewErrors(const DiskReport& report);
  // The next disk to drain for its faults, or 0.
  uint64_t FindFailing() const;
  void NoteDamage(const DiskReport& report, std::vector<pb::LedgerCommand>* commands) const;

  ManagerContext& context_;
  background::Runner& runner_;
  const env::Time began_;
  std::map<uint64_t, env::Time> heard_;  // by disk
  std::map<uint64_t, uint64_t> errors_;  // likewise
  // By node, so that a slow one delays no other.
  std::map<std::string, background::Job> watches_;
  background::Job review_;
};

}  // namespace cairn::objects
