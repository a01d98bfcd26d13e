// LogCutter: removes the old part of the log. The replica itself needs the log after the state
// machine's durable point, and each member after its match, while that is cheaper than a snapshot.
// A member that fetches a snapshot needs the log after that snapshot.
#pragma once

#include <cstdint>
#include <optional>

#include "src/raft/raw_node.h"
#include "src/replication/replica/options.h"
#include "src/replication/replica/state_machine.h"
#include "src/replication/wal/wal.h"

namespace cairn::replica {

class LogCutter {
 public:
  // `base`: where the log begins.
  LogCutter(const Options& options, raft::RawNode& node, wal::Wal& wal, StateMachine& machine,
            LogIndex base)
      : options_(options), node_(node), wal_(wal), machine_(machine), last_cut_(base) {}

  // As Replica::HoldLog.
  void Hold(std::optional<LogIndex> index);
  // Cuts what nobody needs. Called periodically.
  void Cut();
  // Cuts the entries up to `index`, even if other members may need them. The state machine must
  // hold them durably. Cuts more if the log is not held.
  void CutThrough(LogIndex index);

 private:
  LogIndex HoldingBack() const;
  void LimitHold();
  LogIndex KeptForOthers(const raft::NodeStatus& status) const;
  void CutAt(raft::EntryId upto);

  const Options& options_;
  raft::RawNode& node_;
  wal::Wal& wal_;
  StateMachine& machine_;
  LogIndex last_cut_;
  LogIndex flushed_;  // the applied index at the last flush that this object asked for
  std::optional<LogIndex> asked_hold_;
  std::optional<LogIndex> held_at_;  // the same, until the hold passes its limit
  // The bytes that were written before the hold began: by this group, and by all groups.
  uint64_t own_before_hold_ = 0;
  uint64_t all_before_hold_ = 0;
};

}  // namespace cairn::replica
