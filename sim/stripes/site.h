// Site: the ledger, the manager, a client's Extents and the data nodes, all as they ship. A list of
// commands stands in for Raft. So the records can go back in time, as they do in a restore.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "sim/run.h"
#include "src/env/sim/world.h"
#include "src/objects/chain/port.h"
#include "src/objects/ledger/placement.h"

namespace cairn::sim::stripes {

namespace pb = objects::pb;

inline constexpr ClusterId kSiteCluster{7};
objects::PortKey SiteKey();

struct Shape {
  size_t machines;
  size_t disks;  // of each
  size_t zones;
  size_t memory_bytes = size_t{64} << 20;  // of each data port
  bool scrubs = true;
};

// Call it from outside the world. Most calls let some time pass.
class Site {
 public:
  Site(uint64_t seed, Shape shape);
  ~Site();

  env::sim::World& world() { return world_; }
  env::sim::Host& machine(size_t i) { return *world_.hosts()[i]; }
  static std::string DiskPath(size_t disk) { return "/disk" + std::to_string(disk); }

  // Each ends the old process first. A machine without any disk stays off.
  void StartMachine(size_t i, const std::set<size_t>& absent_disks);
  // It forgets the later entries.
  void StartManager(size_t entries);
  size_t entries() const { return log_.size(); }

  Result<pb::LedgerReply> Try(const pb::LedgerCommand& command);
  pb::LedgerReply Apply(const pb::LedgerCommand& command) { return *Try(command); }
  pb::LedgerState state() const;
  objects::NodeRecords nodes() const;
  std::map<uint64_t, pb::ExtentRecord> extents() const;

  // Of appends, on all disks since their machines started.
  uint64_t syncs() const;

  uint64_t session() const { return session_; }
  // The session holds the extents until ReleaseAll.
  Result<std::vector<objects::Slice>> Write(const std::string& bytes);
  void ReleaseAll();
  Result<std::string> Read(const objects::Slice& slice);
  // Starts a client that reads one such slice after another, as long as the manager lives.
  void KeepReading(std::function<objects::Slice()> next);
  uint64_t downloaded_bytes() const;
  uint64_t second_reads() const;

  RunResult EndRun(const std::vector<Violation>& violations, const Counts& counts);

 private:
  struct Leader;
  struct Machine;

  const Shape shape_;
  std::vector<std::string> log_;
  uint64_t session_ = 0, last_handle_ = 0, released_ = 0, starts_ = 0;
  // These two end with their processes.
  std::unique_ptr<Leader> leader_;
  std::deque<std::unique_ptr<Machine>> machines_;
  env::sim::World world_;
};

}  // namespace cairn::sim::stripes
