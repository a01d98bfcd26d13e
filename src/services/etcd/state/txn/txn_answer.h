// TxnAnswer: the answer to a transaction with ranges of keys, made in slices. For a read-only
// transaction, all conditions and ranges see the same revision, and the bytes are those of
// AppendReadOnlyTxn. A transaction that has written is already decided. Each of its ranges shows
// the state at that point of the transaction, and so do the keys that it has deleted.
//
// The whole answer is kept in memory, up to kMaxAnswerBytes, because the length of a nested answer
// comes before it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/env/executor.h"
#include "src/services/etcd/state/answer.h"
#include "src/services/etcd/state/range/pieces.h"
#include "src/services/etcd/state/range/range_answer.h"
#include "src/services/etcd/state/requests.h"
#include "src/services/etcd/state/txn/late_txn.h"
#include "src/services/etcd/state/txn/midway_scan.h"
#include "src/services/etcd/state/txn/txn.h"
#include "src/services/etcd/state/txn/txn_decision.h"
#include "src/store/mvcc/store.h"

namespace cairn::etcd {

// Whether a condition or range covers more than one key. Answering such a transaction in one step
// would block the loop.
bool ReadsRanges(const TxnRequest& txn);

// Makes the whole answer to a transaction that has written, in one step. For callers that have
// nothing else to do, such as the simulator's clients.
Result<std::string> AnswerInOneGo(mvcc::Store& store, env::Executor& executor, LateTxn late);

class TxnAnswer {
 public:
  // `bytes`: a read-only TxnRequest that has been parsed and checked.
  static Result<std::unique_ptr<TxnAnswer>> Open(mvcc::Store& store, env::Executor& executor,
                                                 std::string bytes, const HeaderBase& header,
                                                 std::shared_ptr<IndexBudget> budget);
  // For a transaction that has written. Call this before a later entry is applied, because that
  // entry may compact what must be read.
  static Result<std::unique_ptr<TxnAnswer>> Open(mvcc::Store& store, env::Executor& executor,
                                                 LateTxn late, std::shared_ptr<IndexBudget> budget);
  TxnAnswer(const TxnAnswer&) = delete;
  TxnAnswer& operator=(const TxnAnswer&) = delete;

  // Continues. True when `answer` is complete. Pass the same `answer` in every call.
  Result<bool> Run(TimeSlice& slice, Pieces* answer);
  // The scan that the next step needs, or null. See RangeAnswer::scan.
  mvcc::RangeScan* scan() const;
  // The ranges read so far, including conditions. For a transaction that has written, they count
  // with its entry instead.
  uint64_t ranges() const { return late_.has_value() ? 0 : ranges_ + decision_.ranges(); }
  bool has_written() const { return late_.has_value(); }
  // Memory used apart from the answer: the request, and responses that are not in the answer yet.
  size_t held_bytes() const { return bytes_.size() + response_bytes_; }

 private:
  // A transaction whose answer is being written.
  struct Frame {
    const std::vector<RequestOp>* ops;
    size_t next = 0;
    size_t head = 0;      // where its head goes, unless it is the outermost one
    uint64_t before = 0;  // size of the answer before this one's body
  };

  TxnAnswer(mvcc::Store& store, env::Executor& executor, std::string bytes,
            std::optional<LateTxn> late, const HeaderBase& header,
            std::shared_ptr<IndexBudget> budget);
  Status Start();
  const TxnPath& path() const { return late_.has_value() ? late_->path : decision_.path(); }
  void PinRevisions(const TxnRequest& txn);
  // Tells midway_ which ranges it will read. `response` is the position in late_->responses.
  void ExpectMidway(const TxnRequest& txn, PathWalk* walk, size_t* response);

  Result<bool> AnswerStep(TimeSlice& slice, Pieces* answer);
  Result<bool> RangeStep(TimeSlice& slice, Pieces* answer);
  void AppendLateResponse(const RequestOp& op, Pieces* answer);
  Status BeginRange(const RangeRequest& range);
  void BeginDeleted(const DeleteRangeRequest& erase, Pieces* answer);
  Result<bool> DeletedStep(Pieces* answer);
  // The scan for deleted keys, or for a range that names no revision.
  std::shared_ptr<mvcc::RangeScan> CurrentScan();
  void Enter(const TxnRequest& txn, Pieces* answer);
  void Leave(Pieces* answer);

  mvcc::Store& store_;
  env::Executor& executor_;
  const std::string bytes_;  // request_ refers to these
  TxnRequest request_;
  const HeaderBase header_;
  const std::shared_ptr<IndexBudget> budget_;

  int64_t revision_ = 0;         // of the answer
  std::optional<LateTxn> late_;  // set if the transaction has written
  size_t response_at_ = 0;       // position in late_->responses
  size_t response_bytes_ = 0;    // size of the remaining ones
  std::shared_ptr<mvcc::RangeScan> before_;
  std::shared_ptr<MidwayScan> midway_;

  // Scans at the revision of the answer, and at each revision that a range names. They keep data
  // readable that was not compacted when the transaction started.
  std::shared_ptr<mvcc::RangeScan> current_;
  std::map<int64_t, std::shared_ptr<mvcc::RangeScan>> pinned_;
  std::map<int64_t, Status> refused_;

  TxnDecision decision_{request_};

  // Writing the answer.
  bool answering_ = false;
  size_t path_at_ = 0;
  std::vector<Frame> frames_;
  std::unique_ptr<RangeAnswer> range_;  // the range that is being read
  bool range_sized_ = false;
  std::shared_ptr<mvcc::RangeScan> deleted_;  // the deleted keys that are being shown
  size_t deleted_head_ = 0;                   // where the head of their response goes
  uint64_t deleted_before_ = 0;               // size of the answer before this response's body
  uint64_t written_ = 0;                      // size of the answer
  uint64_t ranges_ = 0;
};

// The field numbers in a ResponseOp.
enum ResponseField : uint32_t { kRangeField = 1, kPutField = 2, kDeleteField = 3, kTxnField = 4 };

}  // namespace cairn::etcd
