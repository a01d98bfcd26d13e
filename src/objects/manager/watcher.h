// DiskWatcher: asks each node for a report, and records which disks are up, full, away,
// lost or failing.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "src/objects/chain/node_client.h"
#include "src/objects/manager/desk.h"

namespace cairn::objects {

class DiskWatcher {
 public:
  explicit DiskWatcher(ManagerDesk& desk) : desk_(desk), began_(desk.now()) {}
  void Tick();

 private:
  void OnReport(const std::string& name, const NodeReport& report);
  // `report` is null if the disk does not work.
  pb::DiskRecord::State Judge(const pb::NodeRecord& node, const pb::DiskRecord& disk,
                              const DiskReport* report);
  // Whether the system has failed the disk since its last report.
  bool HasNewErrors(const DiskReport& report);
  // The next disk to drain for its faults, or 0.
  uint64_t FindFailing() const;
  void NoteDamage(const DiskReport& report, std::vector<pb::LedgerCommand>* commands) const;
  // One after the other. Then the node may be asked again.
  void ProposeAll(const std::string& name, std::vector<pb::LedgerCommand> commands);

  ManagerDesk& desk_;
  const env::Time began_;
  std::set<std::string> busy_;           // nodes; the empty name is the store itself
  std::map<uint64_t, env::Time> heard_;  // by disk
  std::map<uint64_t, uint64_t> errors_;  // likewise
  Lifetime lifetime_;
};

}  // namespace cairn::objects
