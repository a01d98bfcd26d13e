// TwoPhase: one try of a transaction over shards, at its coordinator (state/parts.h). It keeps nothing
// that must survive it: the root's entry is the decision, and the horizon ends parts that are left.
#pragma once

#include <absl/functional/any_invocable.h>

#include <memory>
#include <vector>

#include "src/services/sharding/gateway/context.h"
#include "src/services/sharding/gateway/protocol.h"
#include "src/services/sharding/state/parts.h"

namespace cairn::sharding {

class TwoPhase final : public Work {
 public:
  struct Spec {
    const etcd::TxnRequest& txn;  // must outlive this object
    TryId id;
    std::vector<Shard> shards;
    env::Time deadline;
    bool leases_unchecked = false;  // see kLeasesUnchecked
  };
  // After an error with a known outcome, the shards that can be reached have released their parts.
  using Done = absl::AnyInvocable<void(Result<LateAnswer>)>;

  // `done` runs once, never within this call.
  static std::shared_ptr<TwoPhase> Start(Context& context, Spec spec, const etcd::Guard& guard,
                                         const WriteHead& head, Done done);
  TwoPhase(Context& context, Spec spec, Done done)
      : Work(context),
        spec_(std::move(spec)),
        done_(std::move(done)),
        votes_(spec_.shards.size()),
        stored_(spec_.shards.size()) {}

 private:
  void OnVote(size_t shard, const Result<std::string_view>& reply);
  void Decide();
  void OnCommitted(const Result<std::string_view>& reply);
  void GiveUp(Result<LateAnswer> outcome);
  void Release();
  void OnAnswered();

  const Spec spec_;
  Done done_;
  std::vector<Vote> votes_;
  std::vector<bool> stored_;  // the shard may have a part
  size_t awaited_ = 0;        // votes and releases
  etcd::TxnPath path_;
  std::optional<Result<LateAnswer>> outcome_;  // set when this try will not commit
};

}  // namespace cairn::sharding
