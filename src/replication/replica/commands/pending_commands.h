// PendingCommands: the commands that this replica has taken from clients and not answered yet.
// Numbers rise by one, so the table is a ring indexed by number. In the steady state a command
// needs no hashing and no allocation.
#pragma once

#include <absl/functional/any_invocable.h>
#include <absl/functional/function_ref.h>

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "src/base/bytes.h"
#include "src/base/ring.h"
#include "src/base/status.h"
#include "src/base/types.h"
#include "src/env/lane_tally.h"
#include "src/env/time.h"
#include "src/raft/types.h"

namespace cairn::replica {

class PendingCommands {
 public:
  using Done = absl::AnyInvocable<void(Result<std::string>)>;

  enum class State : uint8_t {
    kSettled,  // answered; its place is free
    kWaiting,  // in no log: may be proposed, or refused with a definite error
    kSent,     // proposed or forwarded in `term`: either in the log of that term's leader, or lost
    kApplied,  // an applied membership change that the next entry may still undo
  };
  struct Command {
    State state = State::kSettled;
    Term term;         // kSent only
    SharedBytes data;  // tagged
    env::Time deadline;
    Done done;
    raft::EntryType type = raft::EntryType::kNormal;  // or kConfChange
  };

  explicit PendingCommands(uint64_t first_sequence, env::LaneSum::View* bytes_sum = nullptr,
                           size_t limit = 0)
      : first_(first_sequence), bytes_(bytes_sum, limit) {}

  // The number that the next Add will give.
  uint64_t next_sequence() const { return first_ + commands_.size(); }
  // Adds a waiting command and returns its number.
  uint64_t Add(SharedBytes data, env::Time deadline, Done done,
               raft::EntryType type = raft::EntryType::kNormal);
  // False or null if the command is settled or was never added.
  bool Has(uint64_t sequence) const {
    return sequence >= first_ && sequence < next_sequence() &&
           commands_[sequence - first_].state != State::kSettled;
  }
  Command* Find(uint64_t sequence) {
    return Has(sequence) ? &commands_[sequence - first_] : nullptr;
  }
  bool IsWaiting(uint64_t sequence) const {
    return Has(sequence) && commands_[sequence - first_].state == State::kWaiting;
  }
  bool IsSentIn(Term term, uint64_t sequence) const {
    return Has(sequence) && commands_[sequence - first_].state == State::kSent &&
           commands_[sequence - first_].term == term;
  }
  void NoteSent(uint64_t sequence, Term term) {
    Command* command = Find(sequence);
    command->state = State::kSent;
    command->term = term;
  }
  // Frees the place and returns the callback. The caller runs it when its own state is consistent.
  Done Settle(uint64_t sequence);

  // All commands below are settled.
  uint64_t settled_below() const { return first_; }
  size_t count() const { return count_; }
  size_t bytes() const { return bytes_.own(); }
  const env::LaneTally& tally() const { return bytes_; }

  // The numbers of the unsettled commands that `wanted` selects, in order.
  std::vector<uint64_t> Select(absl::FunctionRef<bool(const Command&)> wanted) const;
  // The numbers of commands whose deadline has passed, in order of number within a slot of 20 ms.
  std::vector<uint64_t> TakeExpired(env::Time now);

 private:
  static int64_t SlotOf(env::Time t);

  Ring<Command> commands_;  // commands_[i] has the number first_ + i
  uint64_t first_;
  size_t count_ = 0;
  env::LaneTally bytes_;
  // Numbers by the slot in which their deadline falls. Settled ones stay until their slot comes up.
  std::map<int64_t, std::vector<uint64_t>> deadlines_;
};

}  // namespace cairn::replica
