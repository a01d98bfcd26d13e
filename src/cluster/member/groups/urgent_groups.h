// UrgentGroups: after a start, a member needs a while to open many stores. A store that a client
// waits for needs a majority of its copies, so all of its members are asked to open it next. The
// request is repeated for a while, because they may not be connected yet.
#pragma once

#include <map>

#include "src/cluster/member/host_loop.h"

namespace cairn::member {

// For the groups of one loop.
class UrgentGroups {
 public:
  explicit UrgentGroups(HostLoop& host) : host_(host) {}

  void Add(GroupId id);

 private:
  void Ask(GroupId id);

  HostLoop& host_;
  const replica::Settings& settings_ = host_.options().replica;
  std::map<GroupId, env::Time> until_;
};

}  // namespace cairn::member
