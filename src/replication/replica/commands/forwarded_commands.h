// ForwardedCommands: the commands that other members send to this one as the leader. It appends
// each command once, keeps it while there is no room for it, or refuses it.
#pragma once

#include <cstdint>

#include "src/base/bytes.h"
#include "src/base/ring.h"
#include "src/net/transport/transport.h"
#include "src/raft/raw_node.h"
#include "src/replication/replica/commands/forward.h"
#include "src/replication/replica/commands/log_room.h"
#include "src/replication/replica/commands/received_forwards.h"
#include "src/replication/replica/membership/conf_proposer.h"
#include "src/replication/replica/options.h"
#include "src/replication/replica/throttle.h"
#include "src/replication/replica/turns.h"

namespace cairn::replica {

class ForwardedCommands {
 public:
  ForwardedCommands(const Options& options, size_t max_entry_bytes, raft::RawNode& node,
                    transport::Sender& sender, ConfProposer& confs, LogRoom& room,
                    Throttle& throttle, Turns& turns)
      : options_(options),
        max_entry_bytes_(max_entry_bytes),
        node_(node),
        sender_(sender),
        confs_(confs),
        room_(room),
        throttle_(throttle),
        turns_(turns) {}

  // Both ignore commands that were sent to the leader of another term.
  void OnForward(NodeId from, const Forward& forward);
  void OnConfForward(NodeId from, const ConfForward& forward);

  // Proposes the commands that are held. False: the log had no room for any of them.
  bool Submit();
  void Clear() { held_.clear(); }

 private:
  struct Held {
    NodeId from;
    uint64_t incarnation = 0;
    uint64_t sequence = 0;
    SharedBytes data;
  };

  bool Leads(Term term) const;
  void BeginTerm(Term term);
  bool Take(Held command);
  Result<raft::EntryId> Propose(const SharedBytes& data);
  void Refuse(NodeId to, const ForwardRefused& refused);

  const Options& options_;
  const size_t max_entry_bytes_;
  raft::RawNode& node_;
  transport::Sender& sender_;
  ConfProposer& confs_;
  LogRoom& room_;
  Throttle& throttle_;
  Turns& turns_;

  Term term_;  // of received_ and held_
  ReceivedForwards received_;
  // Commands that wait for a transfer of leadership, for room in the log, or for their slice.
  Ring<Held> held_;
  size_t held_bytes_ = 0;
};

}  // namespace cairn::replica
