// ForwardedCommands: the commands that other members send to this one as the leader. It appends
// each command once, keeps it while there is no room for it, or refuses it.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "src/base/bytes.h"
#include "src/base/ring.h"
#include "src/net/transport/transport.h"
#include "src/raft/raw_node.h"
#include "src/replication/replica/commands/command_appender.h"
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
                    transport::Sender& sender, ConfProposer& confs, CommandAppender& appender,
                    LogRoom& room, Throttle& throttle, Turns& turns)
      : options_(options),
        max_entry_bytes_(max_entry_bytes),
        node_(node),
        sender_(sender),
        confs_(confs),
        appender_(appender),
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
  bool Leads(Term term) const;
  void BeginTerm(Term term);
  size_t AppendNow(std::span<const SharedBytes* const> commands);
  bool Hold(const SharedBytes& command);
  void Refuse(NodeId to, const ForwardRefused& refused);

  const Options& options_;
  const size_t max_entry_bytes_;
  raft::RawNode& node_;
  transport::Sender& sender_;
  ConfProposer& confs_;
  CommandAppender& appender_;
  LogRoom& room_;
  Throttle& throttle_;
  Turns& turns_;

  Term term_;  // of received_ and held_
  ReceivedForwards received_;
  // Commands that wait for a transfer of leadership, for room in the log, or for their slice.
  Ring<SharedBytes> held_;
  size_t held_bytes_ = 0;
  std::vector<const SharedBytes*> fresh_;  // of OnForward; a member only to avoid allocations
};

}  // namespace cairn::replica
