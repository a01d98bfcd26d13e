// Space: the space quota of the store `zookeeper`. ZooKeeper's clients know no alarms. So
// the member that has raised NOSPACE also disarms it, once its data has shrunk.
#pragma once

#include <cstdint>

#include "src/cluster/member/group_member.h"
#include "src/services/common/quota.h"

namespace cairn::zookeeper {

class Space {
 public:
  // It must live until the group closes. `default_bytes` holds unless the store has a quota of its
  // own. Negative: no limit.
  Space(member::GroupMember& group, NodeId self, int64_t default_bytes);
  ~Space();

 private:
  void Look();

  member::GroupMember& group_;
  env::Executor& executor_;
  const NodeId self_;
  const int64_t default_bytes_;
  frontend::Quota quota_;
  env::TimerId timer_;
};

}  // namespace cairn::zookeeper
