// Controller: keeps each store's number of copies when members join or leave the cluster. It works
// beside the leader of the first group, and only says where copies are wanted. That is in the map,
// so a successor has nothing to take over. Each group then moves itself (mover.h).
#pragma once

#include <functional>
#include <map>

#include "src/cluster/member/host_parts.h"

namespace cairn::member {

class Controller {
 public:
  // `host` outlives it.
  Controller(const HostParts& host, env::Duration election_timeout)
      : host_(host), election_timeout_(election_timeout) {}

  // Call it about once in an election timeout.
  void Look();

 private:
  const HostParts& host_;
  const env::Duration election_timeout_;
  size_t proposing_ = 0;
  std::map<GroupId, env::Time> begun_;  // its own moves that have not ended
};

}  // namespace cairn::member
