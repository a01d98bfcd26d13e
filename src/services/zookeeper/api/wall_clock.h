// The time as ZooKeeper's records have it.
#pragma once

#include <cstdint>

#include "src/env/executor.h"

namespace cairn::zookeeper {

inline int64_t UnixMillis(const env::Executor& executor) {
  return env::Duration(executor.UnixNanos()) / env::milliseconds(1);
}

}  // namespace cairn::zookeeper
