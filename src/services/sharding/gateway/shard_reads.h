// ShardReads: answers the gateways' reads at one copy of a shard. protocol.h lists them.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <list>
#include <memory>
#include <string>
#include <vector>

#include "src/base/lifetime.h"
#include "src/services/etcd/state/range/range_answer.h"
#include "src/services/etcd/state/view.h"
#include "src/services/sharding/gateway/shard_parts.h"

namespace cairn::sharding {

class ShardReads {
 public:
  // The references must outlive this object.
  ShardReads(ShardParts& parts, Calls& calls);
  ShardReads(const ShardReads&) = delete;
  ShardReads& operator=(const ShardReads&) = delete;
  ~ShardReads();

 private:
  struct Call {
    ReadHead head;
    std::string body;
    Reply reply;
    bool fetched = false;  // its key has been read from the disk
  };
  using CallPtr = std::unique_ptr<Call>;
  // Does some of a call's work. True: the call is answered.
  using Step = absl::AnyInvocable<bool()>;
  class Steps;
  struct Removal {
    int64_t revision;
    Reply reply;
  };

  // Runs `answer` once this copy is recent enough.
  void Take(void (ShardReads::*answer)(CallPtr), const Request& request, Reply reply);
  void Get(CallPtr call);
  void CastVote(CallPtr call);
  void JudgeLeases(CallPtr call);
  void ListLeaseKeys(CallPtr call);
  void RemoveHidden(CallPtr call);
  void OnRemoval();
  void InSlices(Step step);

  ShardParts& parts_;
  std::list<std::unique_ptr<Steps>> steps_;
  std::vector<Removal> removals_;
  std::string answer_;  // kept to save an allocation for each read
  Lifetime lifetime_;
};

}  // namespace cairn::sharding
