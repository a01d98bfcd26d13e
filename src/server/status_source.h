// StatusSource: reads the state and the counters of a member for its monitor.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "src/base/duration_histogram.h"
#include "src/env/executor.h"
#include "src/http/server.h"
#include "src/member/host.h"
#include "src/monitor/observation.h"

namespace cairn::server {

struct StatusSource {
  const env::Executor& executor;
  member::Host& host;
  const http::Server& http;
  const DurationHistogram& syncs;
  std::string name;
  std::vector<membership::Member> listed;  // --initial-cluster
  int64_t quota_bytes;                     // negative: none
  env::Time began;

  monitor::Observation operator()() const;
};

}  // namespace cairn::server
