// ShardWatches: the inner watches at one copy of a shard. Each sends its events to a gateway, together
// with the revision up to which they are complete.
#pragma once

#include <cstdint>
#include <map>

#include "src/services/etcd/api/leader_loss.h"
#include "src/services/etcd/api/this_member.h"
#include "src/services/sharding/gateway/shard_parts.h"

namespace cairn::sharding {

class ShardWatches {
 public:
  // The references must outlive this object.
  ShardWatches(ShardParts& parts, Calls& calls, NodeId self);
  ShardWatches(const ShardWatches&) = delete;
  ShardWatches& operator=(const ShardWatches&) = delete;
  ~ShardWatches();

  // Call this when StoreCopy::serves() may have changed.
  void Review();

 private:
  class InnerWatch;

  bool Serves() const;
  void ReviewSome();

  ShardParts& parts_;
  std::map<uint64_t, InnerWatch*> watches_;  // their streams own them
  uint64_t last_ = 0;
  // All watches are looked at again when one of these has changed.
  struct Seen {
    bool serves = true;
    int64_t compacted = 0;
    uint64_t users = 0;
    friend bool operator==(const Seen&, const Seen&) = default;
  } seen_;
  uint64_t reviewed_ = 0;  // the last watch that ReviewSome has dealt with
  env::TurnTask review_;
  const etcd::ThisMember member_;
  etcd::LeaderLoss leader_loss_;
};

}  // namespace cairn::sharding
