// ConfApplier: applies the entries that change the configuration. It answers the client that asked
// for a change once nothing can undo the change any more.
//
// If a leader cannot commit a change, it may undo the change with a later entry. The core then
// commits both together. So a member that has applied a change may not know yet that the next entry
// undoes it. It knows once a leader has confirmed a newer commit index. The client's answer waits
// for that, or for the entry that ends a joint configuration.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "src/raft/conf_change/conf_change.h"
#include "src/replication/replica/commands/client_commands.h"
#include "src/replication/replica/membership/logged_confs.h"
#include "src/replication/replica/reads/linearizable_reads.h"
#include "src/replication/replica/state_machine.h"
#include "src/replication/replica/turns.h"

namespace cairn::replica {

class ConfApplier {
 public:
  ConfApplier(NodeId self, StateMachine& machine, LoggedConfs& logged, ClientCommands& commands,
              LinearizableReads& reads, const Turns& turns)
      : self_(self),
        machine_(machine),
        logged_(logged),
        commands_(commands),
        reads_(reads),
        turns_(turns) {}

  // `entry` is of type kConfChange and follows what the state machine has applied.
  void Apply(const raft::Entry& entry);

 private:
  // Our client's change: applied here and not answered.
  struct Unconfirmed {
    uint64_t sequence = 0;  // of the command
    raft::ConfState conf;
    std::string reply;
  };
  // Whether it still has to be confirmed, after the next entry that changes the configuration.
  bool Outlives(const raft::conf_change::ConfEntry& next);
  void Confirm();
  void Answer(bool taken_back);

  const NodeId self_;
  StateMachine& machine_;
  LoggedConfs& logged_;
  ClientCommands& commands_;
  LinearizableReads& reads_;
  const Turns& turns_;
  std::optional<Unconfirmed> unconfirmed_;
};

}  // namespace cairn::replica
