// Round: one question to several shards, at one Now. It begins anew if a shard has moved.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "src/services/sharding/gateway/context.h"
#include "src/services/sharding/gateway/protocol.h"

namespace cairn::sharding {

class Round final : public Work {
 public:
  struct Answers {
    Now now;
    std::vector<Shard> shards;
    std::vector<std::string> replies;  // of these shards
  };
  struct Question {
    CallKind kind = 0;
    etcd::CallerPtr caller;
    env::Time deadline;
    std::string body = {};  // follows the ReadHead
    // If these two are empty, all shards get `body`.
    absl::AnyInvocable<std::vector<Shard>(const ShardList&)> shards = {};
    absl::AnyInvocable<std::string(const Now&, const Shard&)> body_for = {};
    std::vector<int64_t> leases = {};  // not empty: shards without keys of these may be left out
  };
  using Done = absl::AnyInvocable<void(Result<Answers>)>;

  // `done` runs once, never within this call.
  static std::shared_ptr<Round> Start(Context& context, Question question, Done done);
  // Asks whether the caller may change all keys of these leases, in all shards.
  static Question MayWriteKeysOf(const std::vector<int64_t>& leases, etcd::CallerPtr caller,
                                 env::Time deadline);

  Round(Context& context, Question question, Done done)
      : Work(context), question_(std::move(question)), done_(std::move(done)) {}

 private:
  void Try();
  void OnNow(const Result<Now>& now);
  void OnReply(size_t shard, const Result<std::string_view>& reply);
  void TryAgain(const Status& why);

  Question question_;
  Done done_;
  Answers answers_;
  size_t awaited_ = 0;
  uint32_t tries_ = 0;  // that have failed
};

}  // namespace cairn::sharding
