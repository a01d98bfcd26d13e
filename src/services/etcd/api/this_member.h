// ThisMember: what this member currently is in its cluster, and whether it works.
#pragma once

#include <cstdint>

#include "src/base/status.h"
#include "src/base/types.h"
#include "src/cluster/membership/cluster.h"
#include "src/replication/replica/replica.h"
#include "src/services/etcd/state/answer.h"

namespace cairn::etcd {

class ThisMember {
 public:
  // The references must outlive this object.
  ThisMember(NodeId id, const membership::Cluster& cluster, const replica::Replica& replica)
      : id_(id), cluster_(cluster), replica_(replica) {}
  ThisMember(const ThisMember&) = delete;
  ThisMember& operator=(const ThisMember&) = delete;

  NodeId id() const { return id_; }
  // For the answers to clients.
  HeaderBase header() const { return {cluster_.id(), id_, replica_.term()}; }
  // An error if this member has stopped.
  Status health() const { return replica_.health(); }
  bool has_leader() const { return replica_.leader() != kNobody; }
  bool leads() const { return replica_.leader() == id_; }
  bool is_learner() const { return Found().is_learner; }
  // Whether it is a learner or has just joined. It may still be catching up, and may not even find
  // itself in the configuration yet.
  bool may_lack_much() const { return Found().may_lack_much; }

 private:
  // What the applied configuration says about this member, and the version of the configuration
  // that this was read from.
  struct AsFound {
    uint64_t version = 0;
    bool is_learner = false;
    bool may_lack_much = false;
  };
  const AsFound& Found() const;

  const NodeId id_;
  const membership::Cluster& cluster_;
  const replica::Replica& replica_;
  mutable AsFound found_;
};

}  // namespace cairn::etcd
