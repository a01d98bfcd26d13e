// Lanes: workers for jobs that need no order. Use it on one loop.
#pragma once

#include <algorithm>
#include <cstddef>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "src/env/executor.h"

namespace cairn::objects {

class DiskLanes {
 public:
  // Workers of one name share their threads.
  DiskLanes(env::Executor& executor, std::string_view name, size_t count)
      : executor_(executor), lanes_(count) {
    for (Lane& lane : lanes_) lane.worker = executor.NewWorker(name, env::Priority::kOrdinary);
  }

  // Like Worker::Run. A job waits for another only if all lanes are busy.
  template <class Done>
  void Run(env::Task work, Done done) {
    Lane& lane = *std::min_element(lanes_.begin(), lanes_.end(),
                                   [](const Lane& a, const Lane& b) { return a.jobs < b.jobs; });
    if (lane.jobs++ == 0) lane.moved = executor_.Now();
    lane.worker->Run(std::move(work), [this, &lane, then = std::move(done)]() mutable {
      --lane.jobs;
      lane.moved = executor_.Now();
      then();
    });
  }

  // When the oldest job that has not ended began. Never if all have ended.
  env::Time busy_since() const {
    env::Time oldest = env::Time::Never();
    for (const Lane& lane : lanes_) {
      if (lane.jobs > 0) oldest = std::min(oldest, lane.moved);
    }
    return oldest;
  }

 private:
  struct Lane {
    std::unique_ptr<env::Worker> worker;
    size_t jobs = 0;
    env::Time moved;
  };
  env::Executor& executor_;
  std::vector<Lane> lanes_;
};

}  // namespace cairn::objects
