// Voting: makes a shard's vote on a part, in slices, because a condition may cover many keys.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "src/cluster/apply/context.h"
#include "src/services/etcd/state/requests.h"
#include "src/services/sharding/state/commands.h"
#include "src/services/sharding/state/parts.h"
#include "src/store/lease/lessor.h"

namespace cairn::sharding {

// Its reply is the encoded Vote. It changes nothing.
class Voting final : public apply::LongWork {
 public:
  // The bytes of `txn` and `fence_key` outlive it.
  Voting(const lease::Lessor& lessor, const Stamp& stamp, etcd::TxnRequest txn,
         std::string_view fence_key);
  replica::StateMachine::Reply Go(apply::Context& context) override;

 private:
  void ListConditions(const etcd::TxnRequest& txn);
  // True when the condition's result is complete.
  Result<bool> Evaluate(apply::Context& context, const etcd::Compare& compare);
  Status Check(mvcc::WriteTxn& store, const etcd::TxnRequest& txn);
  // The first operation of the list that cannot be done, with puts before ranges.
  Status CheckList(mvcc::WriteTxn& store, const std::vector<etcd::RequestOp>& ops, uint64_t list);
  // Whether the key exists. The end of its lease would change that.
  Result<bool> Depend(mvcc::WriteTxn& store, std::string_view key);

  const lease::Lessor& lessor_;
  const etcd::TxnRequest txn_;
  const std::string_view fence_key_;
  std::vector<const etcd::Compare*> conditions_;
  std::unique_ptr<mvcc::RangeScan> scan_;  // of the condition that is being evaluated
  Vote::Result result_ = Vote::Result::kNoKey;
  uint64_t lists_ = 0;
  Vote vote_;
};

}  // namespace cairn::sharding
