// Transactions are applied in three steps: decide, check, do. First all conditions are evaluated,
// including those of nested transactions on the branches taken. Then all operations on these
// branches are checked. So a transaction that cannot be done completely is refused before it has
// changed anything. Then it is done (txn_run.h).
#pragma once

#include <string>
#include <vector>

#include "src/base/check.h"
#include "src/base/status.h"
#include "src/services/etcd/state/answer.h"
#include "src/services/etcd/state/outcome.h"
#include "src/services/etcd/state/requests.h"
#include "src/services/etcd/state/view.h"
#include "src/store/lease/lessor.h"

namespace cairn::etcd {

// Whether the conditions of each transaction hold, for all transactions that are reached. The outer
// one comes first, then nested ones in the order of the operations on the branches taken.
using TxnPath = std::vector<bool>;

// Walks along a path. Call it once for each transaction, in the order of DecideTxn.
class PathWalk {
 public:
  explicit PathWalk(const TxnPath& path) : path_(path) {}
  bool Next() {
    CHECK_LT(at_, path_.size());
    return path_[at_++];
  }

 private:
  const TxnPath& path_;
  size_t at_ = 0;
};

// Whether a condition holds for an existing key, and whether it holds if there is no key in its
// range.
bool Holds(const Compare& compare, const mvcc::KeyValue& kv);
bool HoldsWithoutKey(const Compare& compare);

// *path must be empty.
Outcome DecideTxn(ReadView& view, const TxnRequest& txn, TxnPath* path);

// Refuses a transaction if an operation on a branch taken cannot be done:
//
// - a range at a revision that does not exist
// - a put that keeps the value or lease of a missing key
// - a put with a lease that does not exist
Outcome CheckTxn(ReadView& view, const lease::Lessor& lessor, const TxnRequest& txn,
                 const TxnPath& path);

// Whether the transaction changes nothing on any branch, including nested ones.
bool IsReadOnly(const TxnRequest& txn);

// Runs a whole read-only transaction and appends the TxnResponse to *to. Appends nothing on
// failure.
Outcome AppendReadOnlyTxn(ReadView& view, const TxnRequest& txn, const HeaderBase& base,
                          std::string* to);

Status KeyNotFound();
// Refuses a put that keeps the value or lease of a missing key. The put's own lease is checked by
// Lessor::CheckLease.
Outcome CheckKept(ReadView& view, const PutRequest& put);

}  // namespace cairn::etcd
