// Driver: changes the shards of one store, while this member leads its root. It begins a replacement
// for a request or by the rules of Shape, has a Copier end it, and removes the groups that are left
// over. A store has one replacement at a time.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/cluster/background/runner.h"
#include "src/cluster/member/groups/store_admin.h"
#include "src/services/sharding/order/order.h"
#include "src/services/sharding/reshard/copier.h"
#include "src/services/sharding/reshard/shape.h"

namespace cairn::sharding::reshard {

// Of one loop, since the process has started.
struct DriverStats {
  uint64_t begun = 0, given_up = 0;
};

class Driver {
 public:
  // All outlive it.
  Driver(member::HostView& host, RootCopy& root, const ReshardOptions& options, DriverStats& stats);
  Driver(const Driver&) = delete;
  Driver& operator=(const Driver&) = delete;
  ~Driver();

  RootCopy& root() const { return root_; }
  bool Leads() const;
  // Why this shard is not split. Empty: it needs no split, or this member does not lead.
  std::string NoteOn(GroupId shard) const;

 private:
  // Shards that are adjacent, and the keys at which their successors begin, except for the first.
  struct Plan {
    std::vector<Shard> from;
    std::vector<std::string> keys = {};
  };

  void Follow();
  env::Duration TickInterval() const;
  void Tick();
  env::Routine<Status> OpenRestored();
  env::Routine<Status> RemoveUnused(background::Job& job);

  void OnRequest(const ReshardRequest& ask, env::Time deadline, Reply reply);
  void OnStop(const AskToStop& ask, env::Time deadline, Reply reply);
  // True: nothing is left to do.
  Result<bool> Pursue(const ReshardRequest& ask);
  // Empty: nothing is left to do.
  Result<Plan> PlanFor(const ReshardRequest& ask) const;
  // Makes the new shards, and tells the root.
  env::Routine<Status> Begin(Plan plan);
  member::NewStore NewShardFor(const Shard& old) const;
  void OnFailure(const std::string& why);

  env::Routine<Status> Sample();
  std::string Obstacle() const;

  bool IsBusy() const;
  env::Time Deadline() const { return executor_.Now() + 5 * election_timeout_; }

  member::HostView& host_;
  RootCopy& root_;
  const ReshardOptions& options_;
  DriverStats& stats_;
  env::Executor& executor_;
  const env::Duration election_timeout_;
  env::TurnTask follow_;
  background::Runner runner_;

  // All that belongs to one term as leader.
  struct Leading {
    Leading(Driver& driver, Term in);
    const Term term;
    std::optional<Copier> copier;
    std::optional<env::Routine<Status>> beginning;  // a replacement that the root does not have yet
    uint64_t failures = 0;
    std::string why;
    std::map<GroupId, env::Time> unused_since;
    int64_t ticks = 0;
    // After a failure, nothing begins by itself before this tick. The pause doubles with each one.
    int64_t calm_until = 0, calm_polls = 1;
    Shape shape;
    background::Job open, remove, sample;
  };
  std::optional<Leading> leading_;
};

}  // namespace cairn::sharding::reshard
