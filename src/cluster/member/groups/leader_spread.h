// LeaderSpread: spreads the leaders of the named stores over the members. Each member regularly
// tells the others how many stores it leads. One that leads at least two more than another hands
// some over. The first group is neither counted nor moved.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

#include "src/cluster/member/group_member.h"
#include "src/cluster/member/groups/local_groups.h"
#include "src/cluster/member/host_parts.h"
#include "src/net/transport/transport.h"

namespace cairn::member {

class LeaderSpread {
 public:
  // All outlive it.
  LeaderSpread(const HostParts& host, LocalGroups& groups, transport::Sender& sender,
               const replica::Settings& settings)
      : host_(host), groups_(groups), sender_(sender), settings_(settings) {}

  // Call it about once in an election timeout.
  void Look();
  void OnReport(NodeId from, uint64_t leads) { reports_[from] = leads; }
  // As Host::HandOverStores.
  void HandOverAll(env::Task done);

 private:
  std::vector<GroupMember*> Led() const;
  void Report(size_t leads);
  void Give(std::vector<GroupMember*> led);

  const HostParts& host_;
  LocalGroups& groups_;
  transport::Sender& sender_;
  const replica::Settings& settings_;
  std::map<NodeId, uint64_t> reports_;  // since the last look
  env::Time rest_until_;
  bool stopping_ = false;
};

}  // namespace cairn::member
