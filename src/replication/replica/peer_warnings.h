// PeerWarnings: the warnings that a leader logs about other members, once each.
#pragma once

#include <vector>

#include "src/raft/raw_node.h"
#include "src/replication/replica/options.h"
#include "src/replication/wal/wal.h"

namespace cairn::replica {

class PeerWarnings {
 public:
  PeerWarnings(const Options& options, const raft::RawNode& node, const wal::Wal& wal)
      : options_(options), node_(node), wal_(wal) {}

  // Called periodically.
  void Report();
  // The leader or this member's role has changed, so the operator is warned of stragglers again.
  void ForgetStragglers() { stragglers_.clear(); }

 private:
  void ReportStragglers(const raft::NodeStatus& status);
  void ReportLogGrowth();
  void ReportWithoutLease(const raft::NodeStatus& status);

  const Options& options_;
  const raft::RawNode& node_;
  const wal::Wal& wal_;
  std::vector<NodeId> stragglers_;     // need a snapshot
  bool log_growth_told_ = false;       // since the log was last below the limit
  std::vector<NodeId> without_lease_;  // voters that promise too little for our leases
};

}  // namespace cairn::replica
