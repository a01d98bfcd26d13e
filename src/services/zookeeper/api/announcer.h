// Announcer: starts the tree if nobody has, and keeps /zookeeper/config true. It adds this member's
// line, and removes those of members that have left the cluster.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "src/base/lifetime.h"
#include "src/env/timer.h"
#include "src/services/zookeeper/api/front_end.h"

namespace cairn::zookeeper {

class Announcer {
 public:
  // `copy` and `options` must outlive the announcer.
  Announcer(env::Executor& executor, const Copy& copy, const Options& options);

 private:
  void Poll();
  void PollAfter(env::Duration pause);
  // Empty: all is well.
  std::string NextCommand();

  env::Executor& executor_;
  const Copy& copy_;
  const Options& options_;
  env::Timer timer_{executor_};
  Lifetime lifetime_;
};

}  // namespace cairn::zookeeper
