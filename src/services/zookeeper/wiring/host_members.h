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
  HostMembers(member::HostView& host, std::string advertise)
      : host_(host), advertise_(std::move(advertise)) {}

  void Add(std::string_view peer_address, bool learner, env::Time deadline, Done done) override;
  void Remove(NodeId member, env::Time deadline, Done done) override;
  bool WasRemoved(NodeId member) override { return host_.cluster().Removed(member); }
  std::string OwnAddress() override;

 private:
  std::optional<membership::Url> OwnPeerUrl();

  member::HostView& host_;
  const std::string advertise_;
};

}  // namespace cairn::zookeeper
