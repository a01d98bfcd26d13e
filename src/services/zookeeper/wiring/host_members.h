// HostMembers: the members of the cluster, in the terms of ZooKeeper's front end.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "src/cluster/member/host_view.h"
#include "src/cluster/membership/url.h"
#include "src/services/zookeeper/api/front_end.h"

namespace cairn::zookeeper {

class HostMembers final : public Members {
 public:
  // `advertise` is "host:port" for clients, or empty.
  HostMembers(env::Executor& executor, member::HostView& host, NodeId self, std::string advertise)
      : executor_(executor), host_(host), self_(self), advertise_(std::move(advertise)) {}

  void Add(std::string_view peer_address, bool learner, env::Time deadline, Done done) override;
  void Remove(NodeId member, env::Time deadline, Done done) override;
  bool WasRemoved(NodeId member) override { return host_.group().cluster().Removed(member); }
  std::string OwnAddress() override;

 private:
  std::optional<membership::Url> OwnPeerUrl();
  void Change(NodeId member, const std::string& command, env::Time deadline, Done done);
  void Answer(Result<NodeId> outcome, Done done);

  env::Executor& executor_;
  member::HostView& host_;
  const NodeId self_;
  const std::string advertise_;
};

}  // namespace cairn::zookeeper
