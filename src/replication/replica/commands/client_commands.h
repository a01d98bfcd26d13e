// ClientCommands: the commands of this member's clients, from the moment when it takes them until
// it answers them. Each is tagged with this process's incarnation and a number, so that its entry
// is recognised when it is applied.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/base/bytes.h"
#include "src/base/ring.h"
#include "src/net/transport/transport.h"
#include "src/raft/raw_node.h"
#include "src/replication/replica/command_tag.h"
#include "src/replication/replica/commands/command_appender.h"
#include "src/replication/replica/commands/command_forwarder.h"
#include "src/replication/replica/commands/forward.h"
#include "src/replication/replica/commands/log_room.h"
#include "src/replication/replica/commands/pending_commands.h"
#include "src/replication/replica/membership/conf_proposer.h"
#include "src/replication/replica/neighbours.h"
#include "src/replication/replica/options.h"
#include "src/replication/replica/throttle.h"
#include "src/replication/replica/turns.h"

namespace cairn::replica {

class ClientCommands {
 public:
  using Done = PendingCommands::Done;

  ClientCommands(const Options& options, size_t max_entry_bytes, uint64_t incarnation,
                 raft::RawNode& node, transport::Sender& sender, ConfProposer& confs,
                 CommandAppender& appender, LogRoom& room, Throttle& throttle, Neighbour& neighbour,
                 Turns& turns);

  // ---- From the client ----

  // Why a command cannot be taken now: it is too large, or too many wait.
  Status MayTake(std::string_view command) const;
  bool HasRoomFor(size_t bytes) const;
  // `type`: kNormal, or kConfChange for a membership change.
  void Take(raft::EntryType type, std::string_view command, env::Time deadline, Done done);

  // ---- To the leader ----

  // Proposes or forwards the waiting commands. False: the log had no room for any of them.
  bool Submit();
  void LeaderConnected() { forwarder_.LeaderConnected(turns_.Now()); }
  // Called at each tick. Once per heartbeat it also repeats commands that are merely late.
  void ForwardAgain(bool late_too) { forwarder_.SendAgain(turns_.Now(), late_too); }
  // The leader has not appended them, and never will.
  void OnRefused(const ForwardRefused& refused);
  void OnConfRefused(const ConfRefused& refused);

  // ---- Back from the log ----

  // An entry of `applied_term` is being applied here. Commands that were sent in earlier terms, and
  // are not in the log, are sent again.
  void ResolveLost(Term applied_term);
  // Whether a client waits for the answer to this command.
  bool IsPending(uint64_t sequence) const { return pending_.Has(sequence); }
  bool IsPending(CommandTag tag) const {
    return tag.incarnation == incarnation_ && IsPending(tag.sequence);
  }
  void Answer(uint64_t sequence, Result<std::string>&& reply) {
    pending_.Settle(sequence)(std::move(reply));
  }
  // The membership change is applied. Its answer waits until the change is confirmed (ConfApplier).
  void NoteApplied(uint64_t sequence) {
    pending_.Find(sequence)->state = PendingCommands::State::kApplied;
  }
  env::Time DeadlineOf(uint64_t sequence) { return pending_.Find(sequence)->deadline; }

  // Answers the commands whose deadline has passed.
  void Expire();
  // Takes out all commands when the replica stops. `sent`: the command may still be applied.
  struct Unanswered {
    Done done;
    bool sent = false;
  };
  std::vector<Unanswered> TakeAll();

  size_t count() const { return pending_.count(); }
  uint64_t failed() const { return failed_; }
  void CountFailure() { failed_ += 1; }

 private:
  void SubmitConf(uint64_t sequence);
  void Forward(NodeId leader);
  void Refuse(uint64_t sequence, Status why);

  const Options& options_;
  const size_t max_entry_bytes_;
  const uint64_t incarnation_;
  raft::RawNode& node_;
  ConfProposer& confs_;
  CommandAppender& appender_;
  LogRoom& room_;
  Throttle& throttle_;
  Neighbour& neighbour_;
  Turns& turns_;

  BytesArena arena_;
  PendingCommands pending_;
  // Numbers of commands to be proposed or forwarded; some may be answered already.
  Ring<uint64_t> waiting_;
  std::vector<uint64_t> waiting_confs_;  // the same for membership changes
  CommandForwarder forwarder_;
  uint64_t failed_ = 0;
};

}  // namespace cairn::replica
