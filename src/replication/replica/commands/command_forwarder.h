// CommandForwarder: sends our clients' commands to the leader, and repeats those that may be lost.
//
// A leader only accepts commands that were sent to it as the leader of its present term. So a
// command that is still pending when an entry of a later term is applied here is certainly not in
// the log (ClientCommands::ResolveLost).
//
// But a connection may break while the same leader stays in office. Then there is no later term
// that would show what became of the commands. So they are sent again to the same leader, which
// remembers what it has received in its term (ReceivedForwards). Only the first copy to arrive is
// appended or refused.
#pragma once

#include <cstdint>
#include <vector>

#include "src/base/ring.h"
#include "src/net/transport/transport.h"
#include "src/raft/raw_node.h"
#include "src/replication/replica/commands/forward.h"
#include "src/replication/replica/commands/pending_commands.h"
#include "src/replication/replica/options.h"

namespace cairn::replica {

class CommandForwarder {
 public:
  CommandForwarder(const Options& options, uint64_t incarnation, const raft::RawNode& node,
                   transport::Sender& sender, PendingCommands& pending)
      : options_(options),
        incarnation_(incarnation),
        node_(node),
        sender_(sender),
        pending_(pending) {}

  // Sends waiting commands, whose numbers rise. Returns those that were certainly not sent. They
  // keep waiting.
  std::vector<uint64_t> Send(NodeId leader, const std::vector<uint64_t>& sequences, env::Time now);
  // The same for one membership change. False: certainly not sent.
  bool SendConf(NodeId leader, uint64_t sequence);

  // Commands that were sent before a new connection may be lost.
  void LeaderConnected(env::Time now) { leader_connected_at_ = now; }
  // Called at each tick. Once per heartbeat it also repeats commands that are merely late.
  void SendAgain(env::Time now, bool late_too);

 private:
  struct Sent {                       // a frame
    std::vector<uint64_t> sequences;  // of its commands, rising
    env::Time at;
  };

  Forward Frame(Term term) const {
    return {options_.group, term, incarnation_, pending_.settled_below(), {}};
  }
  void Note(Sent sent);

  const Options& options_;
  const uint64_t incarnation_;
  const raft::RawNode& node_;
  transport::Sender& sender_;
  PendingCommands& pending_;
  Ring<Sent> sent_;  // to the leader of sent_in_, by time
  Term sent_in_;
  env::Time leader_connected_at_;
};

}  // namespace cairn::replica
