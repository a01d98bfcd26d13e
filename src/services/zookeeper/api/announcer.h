// Announcer: starts the tree if nobody has, and keeps /zookeeper/config true. It adds this member's
// line, and removes those of members that have left the cluster.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "src/base/lifetime.h"
#include "src/env/executor.h"
#include "src/services/zookeeper/api/front_end.h"

namespace cairn::zookeeper {

class Announcer {
 public:
  // `copy` must outlive the announcer. `number` is Options::server_id.
  Announcer(env::Executor& executor, const Copy& copy, int64_t number);
  ~Announcer() { executor_.Cancel(timer_); }

 private:
  void Look();
  void LookAfter(env::Duration pause);
  // Empty: all is well.
  std::string NextCommand();

  env::Executor& executor_;
  const Copy& copy_;
  const int64_t number_;
  env::TimerId timer_;
  Lifetime lifetime_;
};

}  // namespace cairn::zookeeper
