// ApplyQueue: committed entries on their way into the state machine, and the answers to our clients
// that come out of it. It applies as many in a turn as there is time for.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "src/raft/raw_node.h"
#include "src/replication/replica/commands/client_commands.h"
#include "src/replication/replica/membership/conf_applier.h"
#include "src/replication/replica/options.h"
#include "src/replication/replica/state_machine.h"
#include "src/replication/replica/turns.h"

namespace cairn::replica {

class ApplyQueue {
 public:
  ApplyQueue(const Options& options, raft::RawNode& node, StateMachine& machine,
             ClientCommands& commands, ConfApplier& confs, Turns& turns)
      : options_(options),
        node_(node),
        machine_(machine),
        commands_(commands),
        confs_(confs),
        turns_(turns),
        last_term_(machine.applied().term) {}

  // Applies the entries, or keeps them while the state machine is busy with others or overloaded.
  void Add(const raft::Entries& committed);
  // Called once a turn: continues with the entries that were kept.
  void Continue();

  // Starts the count of entries since the last flush. All members apply the same entries. If all
  // started counting at the same entry, all would flush at the same time.
  void CountFrom(uint64_t entries) { entries_since_flush_ = entries; }

  // Entries wait for the state machine.
  bool waiting() const { return !held_.empty(); }
  LogIndex applied() const { return applied_; }  // since this process started
  uint64_t slow() const { return slow_; }

 private:
  // The entry that the state machine is not done with.
  struct Unfinished {
    raft::Entry entry;  // its bytes are shared, so they do not move
    uint64_t sequence = 0;
    bool ours = false;  // command `sequence` was pending when the entry was begun
  };

  void Apply(const raft::Entries& committed);
  void ApplyOne(const raft::Entry& entry);
  void ApplyBatch(const raft::Entry& entry);
  void ContinueOne();
  void OnApplied(LogIndex index, bool ours, uint64_t sequence, Result<std::string>&& reply);
  void FlushIfDue();

  const Options& options_;
  raft::RawNode& node_;
  StateMachine& machine_;
  ClientCommands& commands_;
  ConfApplier& confs_;
  Turns& turns_;

  std::optional<Unfinished> unfinished_;
  // The entries after it. The core hands out no more than its max_committed_bytes, so this is
  // bounded.
  raft::Entries held_;
  Term last_term_;  // of the last entry that was begun
  LogIndex applied_;
  uint64_t bytes_since_flush_ = 0;
  uint64_t entries_since_flush_ = 0;  // each command of a batch counts as one
  uint64_t slow_ = 0;
};

}  // namespace cairn::replica
