// ShardWrites: at a shard's leader, checks the limits of a gateway's command and gives it to the gate.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string_view>

#include "src/services/etcd/api/kv/delete_limit.h"
#include "src/services/frontend/proposer.h"
#include "src/services/frontend/quota.h"
#include "src/services/sharding/gateway/shard_parts.h"

namespace cairn::sharding {

class ShardWrites {
 public:
  // The references must outlive this object. `to_root` takes the alarm of a full shard.
  ShardWrites(ShardParts& parts, Calls& calls, NodeId self, frontend::Proposer::OtherWay to_root);
  ShardWrites(const ShardWrites&) = delete;
  ShardWrites& operator=(const ShardWrites&) = delete;
  ~ShardWrites() { parts_.store.observers().removal.Remove(this); }

  void SetQuota(const member::StoreDefaults::Quota& to) {
    quota_.SetLimit(to.bytes, to.may_be_old);
  }

 private:
  void Take(const Request& request, Reply reply);
  // Returns false if the command needs no count. Otherwise it takes `reply`.
  bool Count(std::string_view command, env::Time deadline, Reply& reply);
  void Submit(std::string_view command, env::Time deadline, Reply reply);

  ShardParts& parts_;
  frontend::Quota quota_;
  etcd::DeleteLimit delete_limit_;
  std::map<uint64_t, std::unique_ptr<http::AnswerMaker>> counts_;
  uint64_t last_count_ = 0;
};

}  // namespace cairn::sharding
