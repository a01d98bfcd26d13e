// UrgentGroups: after a start, a member needs a while to open many stores. A store that a client
// waits for needs a majority of its copies, so all of its members are asked to open it next. The
// request is repeated for a while, because they may not be connected yet.
#pragma once

#include <map>

#include "src/cluster/member/groups/local_groups.h"
#include "src/cluster/member/host_parts.h"
#include "src/net/transport/transport.h"

namespace cairn::member {

class UrgentGroups {
 public:
  // All outlive it.
  UrgentGroups(const HostParts& host, LocalGroups& groups, transport::Sender& sender,
               const replica::Settings& settings)
      : host_(host), groups_(groups), sender_(sender), settings_(settings) {}

  void Add(GroupId id);

 private:
  void Ask(GroupId id);

  const HostParts& host_;
  LocalGroups& groups_;
  transport::Sender& sender_;
  const replica::Settings& settings_;
  std::map<GroupId, env::Time> until_;
};

}  // namespace cairn::member
