// A transaction over shards, as its gateway runs it:
//
// 1. ShardsOf says which shards take part. A DeleteRange first becomes a transaction (AsTxn).
// 2. Each gets a PrepareCommand through its gate. The reply is its vote.
// 3. Tally decides. Its CommitCommand goes to the root's leader, at most once for each try. The
//    revision of that entry's stamp is the transaction's, and is also the reply, as a varint.
// 4. Shards keep no answers. A gateway that needs more than the revision reads it from the history.
//
// After Refusal::kYield, kMoved or any definite error, the gateway sends ReleaseCommand to the
// shards. It must not do so while a commit may be on its way. The horizon drops what it leaves.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/fields.h"
#include "src/base/status.h"
#include "src/base/types.h"
#include "src/services/etcd/state/guard.h"
#include "src/services/etcd/state/requests.h"
#include "src/services/etcd/state/txn/late_txn.h"
#include "src/services/etcd/state/txn/txn.h"
#include "src/services/sharding/state/shards.h"

namespace cairn::sharding {

// One try of a transaction. The lower one is the older.
struct TryId {
  uint64_t age = 0;      // the gateway's wall clock at the first try; it only decides who waits
  uint64_t nonce = 0;    // random, the same in all tries
  uint64_t attempt = 0;  // rises with each try
  friend auto operator<=>(const TryId&, const TryId&) = default;
};
void Fields(auto& io, Is<TryId> auto& v) {
  io(codec::Fixed(v.age), codec::Fixed(v.nonce), v.attempt);
}

// The TxnRequest whose only operation is this DeleteRangeRequest.
std::string AsTxn(std::string_view delete_range);
// The owners of the keys on all branches and of the fence, in key order. At least one.
std::vector<Shard> ShardsOf(const ShardList& list, const etcd::TxnRequest& txn,
                            const etcd::Guard& guard);
// The TxnRequest with the same nested transactions, but only the conditions and operations for
// which Bounds::Clip finds keys, each clipped. So it has the same TxnPath. Its ranges keep only
// their keys and their revision.
std::string ClipTxn(const etcd::TxnRequest& txn, const Bounds& bounds);

// The fence goes only to its owner, and the request id to the owner of etcd::LowestKey. A shard
// refuses a part for a lack of permission, a lost fence or an alarm, as a plain store would.
std::string PrepareCommand(const TryId& id, const etcd::Guard& guard, const etcd::TxnRequest& txn,
                           const Bounds& bounds);
// Needs no stamp.
std::string ReleaseCommand(const TryId& id);

struct Prepare {
  TryId id;
  std::string_view command;  // etcd's transaction with its guard
};
void Fields(auto& io, Is<Prepare> auto& v) {
  io(v.id, codec::Rest(v.command));
  io.Check(!v.command.empty());
}

// The root refuses a commit if one of these leases has ended since the vote.
struct LeaseNeeds {
  // With more leases than this, `all` is set instead.
  static constexpr size_t kMost = 1024;
  std::vector<int64_t> ids;
  bool all = false;
  LogIndex root_index;  // Stamp::root_index

  void Add(int64_t id);  // 0 is no lease
};

struct Vote {
  enum class Result : uint8_t { kNoKey, kHolds, kFails };  // of several, the highest counts
  // An operation that cannot be done (etcd::CheckTxn). Transactions are numbered from 0 in the order
  // of their beginnings, and transaction n has the lists 2n (success) and 2n + 1 (failure).
  struct Problem {
    uint64_t list = 0;
    Reason reason{};
  };
  int64_t prepared = 0;  // the revision of its stamp
  std::vector<Result> conditions;
  std::vector<Problem> problems;
  LeaseNeeds leases;
  // Set if the request id has a record. The shard has then stored no part. This vote counts even
  // if another shard refuses its part: the write has happened.
  std::optional<etcd::Past> repeated;
};
std::string Encode(const Vote& vote);
std::optional<Vote> DecodeVote(std::string_view reply);

struct Commit {
  TryId id;
  etcd::TxnPath path;
  int64_t prepared = 0;  // the lowest of the votes
  LeaseNeeds leases;
  std::vector<GroupId> shards;
};
// votes[i] is that of shards[i], and none is `repeated`. An error is the client's.
Result<Commit> Tally(const TryId& id, const etcd::TxnRequest& txn, std::span<const Shard> shards,
                     std::span<const Vote> votes);
// The root's only refusals are Refusal::kStale and kYield.
std::string CommitCommand(const Commit& commit);
std::optional<Commit> DecodeCommit(std::string_view body);

}  // namespace cairn::sharding
