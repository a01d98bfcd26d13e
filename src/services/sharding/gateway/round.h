// A round: one question to several shards, at one Now. It begins anew if a shard has moved.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "src/env/routine.h"
#include "src/services/sharding/gateway/context.h"
#include "src/services/sharding/gateway/protocol.h"

namespace cairn::sharding {

struct ShardQuestion {
  CallKind kind = 0;  // 0: no shard is asked, so the round only gets a Now
  etcd::CallerPtr caller;
  env::Time deadline;
  std::string body = {};  // follows the ReadHead
  // If these two are empty, all shards get `body`.
  std::function<std::vector<Shard>(const ShardList&)> shards = {};
  std::function<std::string(const Now&, const Shard&)> body_for = {};
  std::vector<int64_t> leases = {};  // not empty: shards without keys of these may be left out
};

struct ShardAnswers {
  Now now;
  std::vector<Shard> shards;
  std::vector<std::string> replies;  // of these shards
};

using Round = env::Routine<Result<ShardAnswers>>;

// It never ends within its start.
Round AskShards(Context& context, ShardQuestion question);

// Whether the caller may change all keys of these leases, in all shards.
ShardQuestion MayWriteKeysOf(const std::vector<int64_t>& leases, etcd::CallerPtr caller,
                             env::Time deadline);

}  // namespace cairn::sharding
