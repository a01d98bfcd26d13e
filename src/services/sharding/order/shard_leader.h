// ShardLeader: the ShardGate of one copy of a shard. A command goes through these lists:
//
//     waiting --> asked --> in the log --> answered
//                   ^           |
//                   +- blocked <+
//
// There is one question for a ticket at a time, so a batch is whatever arrives during one. Without
// commands, the gate listens for items.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/base/bytes.h"
#include "src/base/lifetime.h"
#include "src/cluster/member/key_store_copy.h"
#include "src/env/timer.h"
#include "src/services/sharding/order/questions.h"
#include "src/services/sharding/order/shard_gate.h"
#include "src/services/sharding/order/write_budget.h"
#include "src/services/sharding/state/shard_machine.h"

namespace cairn::sharding {

class ShardLeader final : public ShardGate {
 public:
  ShardLeader(member::KeyStoreCopy& group, ShardMachine& machine, Calls& calls, NodeId self);
  ShardLeader(const ShardLeader&) = delete;
  ShardLeader& operator=(const ShardLeader&) = delete;
  ~ShardLeader() override;

  void Submit(std::string_view command, env::Time deadline, Done done) override;
  void Close(int64_t item, env::Time deadline, Closed done) override;
  void Limit(uint64_t bytes_per_second) override {
    budget_.Limit(bytes_per_second, executor_.Now());
  }

 private:
  using Slot = uint32_t;
  struct Command {
    SharedBytes bytes;
    env::Time deadline;
    Done done;
    uint64_t ticket = 0;                   // the number of its last one
    bool names_leases = false;             // as of that ticket
    bool leases_unchecked = false;         // it came with kLeasesUnchecked
    bool released = false;                 // a part whose gateway has given up
    std::unique_ptr<Footprint> footprint;  // for a part, and once it was blocked
  };
  struct Closing {
    uint64_t number = 0;
    int64_t item = 0;
    uint64_t tickets = 0;  // that were asked for before it
    env::Time deadline;
    Closed done;
    bool confirmed = false;
  };

  void Poll();
  void OnRole();
  bool InTerm(Term term) const;
  void Later(env::Time time);
  void Finish(Slot slot, Result<std::string> reply);
  void FinishAll(std::vector<Slot>& slots, Refusal why);
  // Answers a command that must not be proposed any more.
  bool MaybeDrop(Slot slot);
  void Release(std::string_view command, env::Time deadline, Done done);

  void Ask();
  void Listen();
  TicketQuestion NewQuestion();
  void OnTicket(const Result<std::string_view>& answer);
  void ProposeItems(const Ticket& ticket);
  void ProposeStamped(Slot slot, const Ticket& ticket, Stamp& stamp);
  // Whether the command's user may do anything at the last ticket. If in doubt, it says no.
  bool IsOfRoot(const Command& command) const;
  void OnApplied(Slot slot, Result<std::string> reply);
  void Settle(uint64_t ticket);

  void Block(Slot slot);
  void Unblock();
  Refusal QueueObstacle(const Command& command) const;

  void AnswerCloses();

  member::KeyStoreCopy& group_;
  ShardMachine& machine_;
  replica::Replica& replica_;
  env::Executor& executor_;
  Calls& calls_;
  const NodeId self_;
  const env::Duration election_timeout_;
  std::optional<Term> term_;  // that this member leads

  BytesArena arena_;
  std::vector<Command> commands_;
  std::vector<Slot> free_, waiting_, asked_, blocked_;
  std::map<TryId, Slot> parts_;
  size_t bytes_ = 0;
  bool parts_changed_ = false;

  bool asking_ = false, listening_ = false;
  int64_t proposed_item_ = 0;
  int64_t users_item_ = 0;  // the last proposed item that may change the users
  // For each ticket from first_ticket_ on: its commands in the log, and 1 until it is answered.
  std::deque<uint32_t> unsettled_;
  uint64_t first_ticket_ = 0;
  WriteBudget budget_;
  env::Time rest_until_, pause_until_;

  std::deque<Closing> closes_;
  uint64_t last_close_ = 0;

  uint64_t data_bytes_ = 0;
  env::Time measure_at_;
  std::string stamped_;
  env::TurnTask poll_;
  env::Timer timer_{executor_};
  Lifetime lifetime_;
};

}  // namespace cairn::sharding
