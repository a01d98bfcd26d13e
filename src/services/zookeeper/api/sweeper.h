// Sweeper: looks for containers and TTL nodes whose time is over, and proposes to delete them.
//
// Every front end has one, because the leader may have no front end. That is safe however far this
// member lags: the command only deletes nodes that have not changed since they were judged.
//
// A node's age counts by the time that a majority has reached. A TTL node goes only if this member
// has also seen it unchanged for its TTL, or for an hour. That covers a jump of all clocks.
#pragma once

#include <cstdint>
#include <deque>

#include "src/cluster/background/runner.h"
#include "src/services/zookeeper/api/front_end.h"
#include "src/services/zookeeper/machine/commands.h"
#include "src/services/zookeeper/tree/reader.h"

namespace cairn::zookeeper {

class Sweeper {
 public:
  // `copy` and `options` must outlive the sweeper.
  Sweeper(env::Executor& executor, const Copy& copy, const Options& options);

  // Notes when this member came to its present zxid. Call it after each change of the tree.
  void Sight();

 private:
  struct Sighting {
    env::Time time;
    int64_t zxid;
  };
  struct Due {
    SweepCommand command;
    size_t bytes = 0;  // of its paths
  };

  void OnTick();
  env::Routine<Status> Sweep(background::Job& job);
  // Adds the next few nodes to `due` if their time is over. False: that was all.
  Result<bool> JudgeSome(mvcc::RangeScan& scan, Due* due);
  bool IsDue(const Node& node) const;

  env::Executor& executor_;
  const Copy& copy_;
  const Options& options_;
  Reader reader_;
  std::deque<Sighting> sightings_;  // by this time, this member had reached this zxid
  const env::Duration tick_;
  background::Runner runner_;
  background::Job job_;
};

}  // namespace cairn::zookeeper
