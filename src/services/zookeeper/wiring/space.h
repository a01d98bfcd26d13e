// Space: the space quota of the store `zookeeper`. ZooKeeper's clients know no alarms. So
// the member that has raised NOSPACE also disarms it, once its data has shrunk.
#pragma once

#include <cstdint>

#include "src/cluster/member/host_view.h"
#include "src/env/timer.h"
#include "src/services/frontend/quota.h"

namespace cairn::zookeeper {

class Space {
 public:
  // It must live until the group closes. `default_bytes` holds unless the store or the cluster has
  // set a quota. Negative: no limit.
  Space(const member::HostView& host, member::StoreCopy& group, int64_t default_bytes);
  ~Space();

 private:
  void Poll();

  const member::HostView& host_;
  member::StoreCopy& group_;
  env::Executor& executor_;
  const NodeId self_;
  const int64_t default_bytes_;
  frontend::Quota quota_;
  env::Timer timer_{executor_};
};

}  // namespace cairn::zookeeper
