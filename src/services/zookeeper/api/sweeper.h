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
#include <memory>

#include "src/base/lifetime.h"
#include "src/env/timer.h"
#include "src/services/frontend/sliced_work.h"
#include "src/services/zookeeper/api/front_end.h"
#include "src/services/zookeeper/machine/commands.h"
#include "src/services/zookeeper/tree/reader.h"

namespace cairn::zookeeper {

class Sweeper final : private frontend::SlicedWork {
 public:
  // `copy` and `options` must outlive the sweeper.
  Sweeper(const std::shared_ptr<frontend::SliceQueue>& slices, const Copy& copy,
          const Options& options);

  // Notes when this member came to its present zxid. Call it after each change of the tree.
  void Sight();

 private:
  struct Sighting {
    env::Time time;
    int64_t zxid;
  };

  void OnTick();
  void BeginRound();
  bool RunSlice() override;
  // Adds the next few nodes to due_ if their time is over. False: that was all.
  Result<bool> JudgeSome();
  bool IsDue(const Node& node) const;

  env::Executor& executor_;
  const Copy& copy_;
  const Options& options_;
  Reader reader_;
  std::deque<Sighting> sightings_;  // by this time, this member had reached this zxid
  env::Time next_round_;
  std::unique_ptr<mvcc::RangeScan> scan_;  // null between rounds
  SweepCommand due_;
  size_t due_bytes_ = 0;
  bool proposing_ = false;
  env::Timer timer_{executor_};
  Lifetime lifetime_;
};

}  // namespace cairn::zookeeper
