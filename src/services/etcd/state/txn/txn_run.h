// Executes an entry's request after it is decided and checked (txn.h): a put, the deletion of a
// range, or a transaction. The last two take longer the more keys they have, so they run in slices.
// Each call of Go gets the number of keys that it may still change, and reduces it.
//
// Each of them appends its response to *to. If `to` is null, data that only the answer needs is not
// read. The request and its bytes must outlive the run.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/cluster/apply/stats.h"
#include "src/services/etcd/state/answer.h"
#include "src/services/etcd/state/requests.h"
#include "src/services/etcd/state/txn/late_txn.h"
#include "src/services/etcd/state/txn/txn.h"
#include "src/services/etcd/state/view.h"
#include "src/store/mvcc/store.h"

namespace cairn::etcd {

// The result of a command, or of a part of it.
struct Done {
  Status store;   // error: the store failed, and the entry's effects are unknown
  Status answer;  // error: the command is done, but its answer cannot be sent
  apply::Operations operations;
};

Done DoPut(mvcc::WriteTxn& txn, const PutRequest& put, const HeaderBase& base, std::string* to);

class DeleteRun {
 public:
  // Leaves out the previous versions of a range, which are shown later (IsAnsweredLate).
  DeleteRun(const DeleteRangeRequest& request, const HeaderBase& base, std::string* to);
  // True when it is complete.
  bool Go(mvcc::WriteTxn& txn, size_t* left);
  const Done& done() const { return done_; }
  int64_t deleted() const { return deleted_; }  // keys

 private:
  const DeleteRangeRequest request_;
  const HeaderBase base_;
  std::string* const to_;
  std::optional<std::string> from_;  // everything before this key is deleted
  int64_t deleted_ = 0;
  Done done_;
};

// Runs the operations on a transaction's taken branches. `path` must come from DecideTxn in the
// same entry, and CheckTxn must have succeeded. If the transaction is read-only, `txn` is null and
// there are only ranges.
class TxnRun {
 public:
  // Appends the TxnResponse without its header. Its size is limited to `most_bytes` plus one
  // response.
  TxnRun(ReadView& view, mvcc::WriteTxn* txn, const TxnRequest& request, const TxnPath& path,
         size_t most_bytes, std::string* to);
  // Collects the responses separately in late->responses, without ranges of many keys. Also sets
  // late->changes.
  TxnRun(ReadView& view, mvcc::WriteTxn* txn, const TxnRequest& request, const TxnPath& path,
         size_t most_bytes, LateTxn* late);
  TxnRun(const TxnRun&) = delete;
  TxnRun& operator=(const TxnRun&) = delete;

  // From now on, each deletion appends the number of its keys to *to.
  void ListDeleted(std::vector<int64_t>* to) { deleted_ = to; }
  // True when it is complete.
  bool Go(size_t* left);
  const Done& done() const { return done_; }

 private:
  // Inside a transaction, a header contains only the revision. The header of a nested transaction
  // is empty.
  static constexpr HeaderBase kInnerHeader{};

  // The position of a response in the answer while it is being written.
  struct Place {
    std::string* outer = nullptr;  // receives what follows this response
    bool written = false;
    size_t op = 0, response = 0;
  };
  // A transaction that is running. The last one is the innermost.
  struct Level {
    const std::vector<RequestOp>* operations;
    size_t next = 0;
    std::optional<Place> place;  // none: the outermost transaction
  };

  void Enter(const TxnRequest& request, std::optional<Place> place);
  Place BeginAnswer(uint32_t field);
  void EndAnswer(const Place& place);
  void Note(const Done& done);
  void Do(const RequestOp& op);
  void RunRange(const RangeRequest& range);
  void AnswerLater();

  ReadView& view_;
  mvcc::WriteTxn* const txn_;
  PathWalk walk_;
  const size_t most_bytes_;
  LateTxn* const late_ = nullptr;
  std::string* to_ = nullptr;  // null while nothing is written
  size_t answer_bytes_ = 0;    // size of the responses in late_
  size_t slice_bytes_ = 0;     // size of the responses in this slice
  std::vector<int64_t>* deleted_ = nullptr;
  std::vector<Level> levels_;
  std::optional<DeleteRun> deleting_;
  std::optional<Place> deleting_place_;
  Done done_;
};

}  // namespace cairn::etcd
