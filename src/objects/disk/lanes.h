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
  DiskLanes(env::Executor& executor, std::string_view name, size_t count) : lanes_(count) {
    for (Lane& lane : lanes_) lane.worker = executor.NewWorker(name, env::Priority::kOrdinary);
  }

  // Like Worker::Run. A job waits for another only if all lanes are busy.
  template <class Done>
  void Run(env::Task work, Done done) {
    Lane& lane = *std::min_element(lanes_.begin(), lanes_.end(),
                                   [](const Lane& a, const Lane& b) { return a.jobs < b.jobs; });
    ++lane.jobs;
    lane.worker->Run(std::move(work), [&lane, then = std::move(done)]() mutable {
      --lane.jobs;
      then();
    });
  }

 private:
  struct Lane {
    std::unique_ptr<env::Worker> worker;
    size_t jobs = 0;
  };
  std::vector<Lane> lanes_;
};

}  // namespace cairn::objects
