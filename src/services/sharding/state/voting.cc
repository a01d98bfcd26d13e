#include "src/services/sharding/state/voting.h"

#include <algorithm>
#include <utility>

#include "src/services/etcd/state/txn/txn.h"

namespace cairn::sharding {
namespace {

constexpr size_t kVoteStepKeys = 64;
constexpr size_t kVoteStepBytes = 32 << 10;

}  // namespace

Voting::Voting(const lease::Lessor& lessor, const Stamp& stamp, etcd::TxnRequest txn,
               std::string_view fence_key)
    : lessor_(lessor), txn_(std::move(txn)), fence_key_(fence_key) {
  vote_.prepared = stamp.revision;
  vote_.leases.root_index = stamp.root_index;
  ListConditions(txn_);
}

void Voting::ListConditions(const etcd::TxnRequest& txn) {
  for (const etcd::Compare& compare : txn.compare) conditions_.push_back(&compare);
  for (const auto* branch : {&txn.success, &txn.failure}) {
    for (const etcd::RequestOp& op : *branch) {
      const auto* inner = std::get_if<std::unique_ptr<etcd::TxnRequest>>(&op);
      if (inner != nullptr) ListConditions(**inner);
    }
  }
}

replica::StateMachine::Reply Voting::Go(apply::Context& context) {
  const auto failed = [&](const Status& why) { return context.store_failure = why; };
  for (size_t work = 0; vote_.conditions.size() < conditions_.size();) {
    if (work >= context.slice_keys) return std::nullopt;
    const etcd::Compare& compare = *conditions_[vote_.conditions.size()];
    const Result<bool> complete = Evaluate(context, compare);
    if (!complete.ok()) return failed(complete.status());
    work += compare.range_end.empty() ? 1 : kVoteStepKeys;
    if (!*complete) continue;
    vote_.conditions.push_back(std::exchange(result_, Vote::Result::kNoKey));
    scan_.reset();
  }
  context.stats.operations.ranges += conditions_.size();
  Status read = Check(context.txn(), txn_);
  if (read.ok() && !fence_key_.empty()) read = Depend(context.txn(), fence_key_).status();
  if (!read.ok()) return failed(read);
  return context.reply_wanted ? Encode(vote_) : std::string();
}

Result<bool> Voting::Evaluate(apply::Context& context, const etcd::Compare& compare) {
  const mvcc::RangeSpec spec{.keys = {compare.key, compare.range_end},
                             .keys_only = compare.target != etcd::CompareTarget::kValue};
  const auto judge = [&](const mvcc::KeyValue& kv) {
    result_ = std::max(result_, Holds(compare, kv) ? Vote::Result::kHolds : Vote::Result::kFails);
    vote_.leases.Add(kv.lease);
  };
  if (compare.range_end.empty()) {
    if (Status s = context.txn().Range(spec, judge).status(); !s.ok()) return s;
    return true;
  }
  if (scan_ == nullptr) {
    Result<std::unique_ptr<mvcc::RangeScan>> scan = context.store().Scan(spec);
    if (!scan.ok()) return scan.status();
    scan_ = *std::move(scan);
  }
  const Result<bool> more = scan_->Step(kVoteStepKeys, kVoteStepBytes, judge);
  if (!more.ok()) return more;
  // One key that fails decides, as long as it stays.
  return !*more || result_ == Vote::Result::kFails;
}

Status Voting::Check(mvcc::WriteTxn& store, const etcd::TxnRequest& txn) {
  for (const auto* branch : {&txn.success, &txn.failure}) {
    if (Status s = CheckList(store, *branch, lists_++); !s.ok()) return s;
  }
  for (const auto* branch : {&txn.success, &txn.failure}) {
    for (const etcd::RequestOp& op : *branch) {
      const auto* inner = std::get_if<std::unique_ptr<etcd::TxnRequest>>(&op);
      if (inner == nullptr) continue;
      if (Status s = Check(store, **inner); !s.ok()) return s;
    }
  }
  return OkStatus();
}

Status Voting::CheckList(mvcc::WriteTxn& store, const std::vector<etcd::RequestOp>& ops,
                         uint64_t list) {
  Reason of_put = Reason::kNone, of_range = Reason::kNone;
  for (const etcd::RequestOp& op : ops) {
    if (const auto* range = std::get_if<etcd::RangeRequest>(&op)) {
      if (of_range != Reason::kNone) continue;
      of_range = store.CheckRevision(range->revision < 0 ? 1 : range->revision).reason();
    }
    const auto* put = std::get_if<etcd::PutRequest>(&op);
    if (put == nullptr || of_put != Reason::kNone) continue;
    const Result<bool> exists =
        put->ignore_value || put->ignore_lease ? Depend(store, put->key) : true;
    if (!exists.ok()) return exists.status();
    of_put = *exists ? lessor_.CheckLease(put->lease).reason() : Reason::kKeyNotFound;
    if (of_put == Reason::kNone) vote_.leases.Add(put->lease);
  }
  const Reason reason = of_put != Reason::kNone ? of_put : of_range;
  if (reason != Reason::kNone) vote_.problems.push_back({list, reason});
  return OkStatus();
}

Result<bool> Voting::Depend(mvcc::WriteTxn& store, std::string_view key) {
  const Result<mvcc::RangeSummary> read =
      store.Range({.keys = {key, {}}, .keys_only = true},
                  [&](const mvcc::KeyValue& kv) { vote_.leases.Add(kv.lease); });
  if (!read.ok()) return read.status();
  return read->count > 0;
}

}  // namespace cairn::sharding
