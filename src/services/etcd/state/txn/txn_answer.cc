#include "src/services/etcd/state/txn/txn_answer.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "src/base/check.h"
#include "src/base/proto.h"

namespace cairn::etcd {
namespace {

// Inside a transaction, a header contains only the revision. The header of a nested transaction is
// empty.
constexpr HeaderBase kInnerHeader{};

// The field number of a response in a TxnResponse.
constexpr uint32_t kResponseField = 3;

// Deleted keys are read this many at a time.
constexpr size_t kDeletedInStep = 128;
constexpr size_t kDeletedBytesInStep = 64 << 10;

// The bytes before an answer of `size` bytes in a TxnResponse.
std::string HeadOf(uint32_t kind, size_t size) {
  std::string inner;
  ProtoWriter(&inner).Prefix(kind, size);
  std::string head;
  ProtoWriter(&head).Prefix(kResponseField, inner.size() + size);
  return head + inner;
}

bool ReadsRanges(const std::vector<RequestOp>& ops) {
  for (const RequestOp& op : ops) {
    if (const auto* range = std::get_if<RangeRequest>(&op)) {
      if (!range->range_end.empty()) return true;
    } else if (const auto* txn = std::get_if<std::unique_ptr<TxnRequest>>(&op)) {
      if (ReadsRanges(**txn)) return true;
    }
  }
  return false;
}

}  // namespace

bool ReadsRanges(const TxnRequest& txn) {
  for (const Compare& compare : txn.compare) {
    if (!compare.range_end.empty()) return true;
  }
  return ReadsRanges(txn.success) || ReadsRanges(txn.failure);
}

Result<std::unique_ptr<TxnAnswer>> TxnAnswer::Open(mvcc::Store& store, env::Executor& executor,
                                                   std::string bytes, const HeaderBase& header,
                                                   std::shared_ptr<IndexBudget> budget) {
  std::unique_ptr<TxnAnswer> answer(
      new TxnAnswer(store, executor, std::move(bytes), {}, header, std::move(budget)));
  if (Status status = answer->Start(); !status.ok()) return status;
  return answer;
}

Result<std::unique_ptr<TxnAnswer>> TxnAnswer::Open(mvcc::Store& store, env::Executor& executor,
                                                   LateTxn late,
                                                   std::shared_ptr<IndexBudget> budget) {
  std::string bytes = std::move(late.request);
  const HeaderBase header = late.header;
  std::unique_ptr<TxnAnswer> answer(
      new TxnAnswer(store, executor, std::move(bytes), std::move(late), header, std::move(budget)));
  if (Status status = answer->Start(); !status.ok()) return status;
  return answer;
}

TxnAnswer::TxnAnswer(mvcc::Store& store, env::Executor& executor, std::string bytes,
                     std::optional<LateTxn> late, const HeaderBase& header,
                     std::shared_ptr<IndexBudget> budget)
    : store_(store),
      executor_(executor),
      bytes_(std::move(bytes)),
      header_(header),
      budget_(std::move(budget)),
      late_(std::move(late)) {
  constexpr std::string_view kParsed = "the same bytes were parsed before";
  if (late_.has_value() && late_->kind == command::Kind::kDeleteRange) {
    DeleteRangeRequest erase;
    CHECK(Parse(bytes_, &erase), kParsed);
    request_.success.emplace_back(erase);
  } else {
    CHECK(Parse(bytes_, kNoOperationLimit, &request_) == ParseOutcome::kOk, kParsed);
  }
}

Status TxnAnswer::Start() {
  const Past* const past = late_.has_value() && late_->past ? &*late_->past : nullptr;
  if (past != nullptr) {
    if (Status s = RecallResponses(store_, request_, &*late_); !s.ok()) return s;
  }
  revision_ = past != nullptr ? past->after : store_.revision();
  if (late_.has_value()) {
    for (const LateTxn::Response& response : late_->responses) {
      response_bytes_ += response.bytes.size();
    }
    if (std::ranges::none_of(late_->responses, &LateTxn::Response::late)) return OkStatus();
  }
  Result<std::unique_ptr<mvcc::RangeScan>> scan = ScanOfNothing(store_, revision_);
  if (!scan.ok()) return scan.status();
  current_ = *std::move(scan);
  current_->AvoidWaiting();
  PinRevisions(request_);
  if (!late_.has_value() || late_->changes == 0) return OkStatus();
  scan = ScanOfNothing(store_, late_->revision_before);
  if (!scan.ok()) return scan.status();
  before_ = *std::move(scan);
  midway_ = std::make_shared<MidwayScan>(store_, executor_, before_, budget_);
  if (late_->kind == command::Kind::kDeleteRange) return OkStatus();  // it reads only before_
  PathWalk walk(late_->path);
  size_t response = 0;
  ExpectMidway(request_, &walk, &response);
  return OkStatus();
}

void TxnAnswer::ExpectMidway(const TxnRequest& txn, PathWalk* walk, size_t* response) {
  for (const RequestOp& op : walk->Next() ? txn.success : txn.failure) {
    if (std::holds_alternative<std::monostate>(op)) continue;
    if (const auto* nested = std::get_if<std::unique_ptr<TxnRequest>>(&op)) {
      ExpectMidway(**nested, walk, response);
      continue;
    }
    const LateTxn::Response& shown = late_->responses[(*response)++];
    if (!shown.late || shown.changes == 0 || shown.changes == late_->changes) continue;
    if (const auto* range = std::get_if<RangeRequest>(&op)) {
      if (range->revision == 0) midway_->Expect({range->key, range->range_end}, shown.changes);
    } else if (const auto* erase = std::get_if<DeleteRangeRequest>(&op)) {
      midway_->Expect({erase->key, erase->range_end}, shown.changes);
    }
  }
}

void TxnAnswer::PinRevisions(const TxnRequest& txn) {
  for (const auto* ops : {&txn.success, &txn.failure}) {
    for (const RequestOp& op : *ops) {
      if (const auto* range = std::get_if<RangeRequest>(&op)) {
        const int64_t revision = range->revision;
        if (revision == 0 || pinned_.count(revision) > 0 || refused_.count(revision) > 0) continue;
        // Revisions below 0: see CheckTxn.
        if (Status s = store_.CheckRevision(revision < 0 ? 1 : revision); !s.ok()) {
          refused_.emplace(revision, std::move(s));
        } else if (revision > 0) {
          Result<std::unique_ptr<mvcc::RangeScan>> scan = ScanOfNothing(store_, revision);
          if (scan.ok()) {
            pinned_.emplace(revision, *std::move(scan));
          } else {
            refused_.emplace(revision, scan.status());
          }
        }
      } else if (const auto* nested = std::get_if<std::unique_ptr<TxnRequest>>(&op)) {
        PinRevisions(**nested);
      }
    }
  }
}

Result<bool> TxnAnswer::Run(TimeSlice& slice, Pieces* answer) {
  do {
    if (!answering_) {
      const Result<bool> decided = late_.has_value() ? true : decision_.Step(*current_);
      if (!decided.ok()) return decided;
      if (!*decided) continue;
      answering_ = true;
      if (late_.has_value() && late_->kind == command::Kind::kDeleteRange) {
        BeginDeleted(std::get<DeleteRangeRequest>(request_.success.front()), answer);
        continue;
      }
      AppendHeader(header_, revision_, answer->Tail());
      Enter(request_, answer);
      written_ = answer->bytes();
    } else {
      const Result<bool> whole = AnswerStep(slice, answer);
      if (!whole.ok() || *whole) return whole;
      if (written_ > apply::kMaxAnswerBytes) return AnswerTooLarge();
    }
  } while (!slice.Over() && (scan() == nullptr || !scan()->cold()));
  return false;
}

mvcc::RangeScan* TxnAnswer::scan() const {
  if (range_ != nullptr) return &range_->scan();
  return answering_ ? deleted_.get() : current_.get();
}

// ---- The answer, in the same form as TxnRun's ----

void TxnAnswer::Enter(const TxnRequest& txn, Pieces* answer) {
  CHECK_LT(path_at_, path().size());
  const bool succeeded = path()[path_at_++];
  ProtoWriter(answer->Tail()).Bool(2, succeeded);
  frames_.push_back({.ops = succeeded ? &txn.success : &txn.failure});
}

// True when the answer is complete.
Result<bool> TxnAnswer::AnswerStep(TimeSlice& slice, Pieces* answer) {
  if (range_ != nullptr) return RangeStep(slice, answer);
  if (deleted_ != nullptr) return DeletedStep(answer);
  Frame& frame = frames_.back();
  if (frame.next == frame.ops->size()) {
    Leave(answer);
    return frames_.empty();
  }
  const RequestOp& op = (*frame.ops)[frame.next++];
  const auto* range = std::get_if<RangeRequest>(&op);
  const auto* erase = std::get_if<DeleteRangeRequest>(&op);
  const auto* nested = std::get_if<std::unique_ptr<TxnRequest>>(&op);
  if (std::holds_alternative<std::monostate>(op)) return false;
  if (late_.has_value() && nested == nullptr && !late_->responses[response_at_].late) {
    AppendLateResponse(op, answer);
  } else if (range != nullptr) {
    if (Status status = BeginRange(*range); !status.ok()) return status;
  } else if (erase != nullptr) {
    BeginDeleted(*erase, answer);
  } else if (nested != nullptr) {
    const size_t head = answer->Reserve();
    const uint64_t before = written_;
    std::string body;
    AppendHeader(kInnerHeader, 0, &body);
    answer->Tail()->append(body);
    Enter(**nested, answer);
    frames_.back().head = head;
    frames_.back().before = before;
    written_ += body.size() + (path()[path_at_ - 1] ? 2 : 0);
  }
  return false;
}

void TxnAnswer::Leave(Pieces* answer) {
  const Frame frame = frames_.back();
  frames_.pop_back();
  if (frames_.empty()) return;
  std::string head = HeadOf(kTxnField, written_ - frame.before);
  written_ += head.size();
  answer->Fill(frame.head, std::move(head));
}

void TxnAnswer::AppendLateResponse(const RequestOp& op, Pieces* answer) {
  std::string body = std::move(late_->responses[response_at_++].bytes);
  response_bytes_ -= body.size();
  const uint32_t kind = std::holds_alternative<RangeRequest>(op) ? kRangeField
                        : std::holds_alternative<PutRequest>(op) ? kPutField
                                                                 : kDeleteField;
  const std::string head = HeadOf(kind, body.size());
  answer->Tail()->append(head);
  written_ += head.size() + body.size();
  if (body.size() < Pieces::kPieceBytes) {
    answer->Tail()->append(body);
  } else {
    answer->Add(std::move(body));
  }
}

std::shared_ptr<mvcc::RangeScan> TxnAnswer::CurrentScan() {
  if (!late_.has_value()) return current_;
  const int64_t changes = late_->responses[response_at_++].changes;
  if (changes == late_->changes) return current_;
  if (changes == 0) return before_;
  midway_->MoveTo(changes);
  return midway_;
}

Status TxnAnswer::BeginRange(const RangeRequest& range) {
  if (const auto refused = refused_.find(range.revision); refused != refused_.end()) {
    return refused->second;
  }
  // The header shows the revision that the transaction had reached.
  const std::shared_ptr<mvcc::RangeScan> current = CurrentScan();
  const auto pinned = pinned_.find(range.revision);
  range_ =
      RangeAnswer::OpenOn(pinned == pinned_.end() ? current : pinned->second, current->revision(),
                          executor_, range, kInnerHeader, RangeLimits(), budget_);
  range_sized_ = false;
  ++ranges_;
  return OkStatus();
}

Result<bool> TxnAnswer::RangeStep(TimeSlice& slice, Pieces* answer) {
  if (!range_sized_) {
    const Result<bool> measured = range_->Measure(slice);
    if (!measured.ok()) return measured.status();
    if (!*measured) return false;
    range_sized_ = true;
    const uint64_t size = range_->size();
    if (written_ + size > apply::kMaxAnswerBytes) return AnswerTooLarge();
    const std::string head = HeadOf(kRangeField, size);
    answer->Tail()->append(head);
    written_ += head.size() + size;
    if (range_->whole()) {
      answer->Tail()->append(range_->TakeWhole());
      range_.reset();
      return false;
    }
  }
  std::string piece;
  const Result<bool> last = range_->Next(slice, Pieces::kPieceBytes, &piece);
  if (!last.ok()) return last.status();
  if (!piece.empty()) answer->Add(std::move(piece));
  if (*last) range_.reset();
  return false;
}

// The response so far says how many keys were deleted.
void TxnAnswer::BeginDeleted(const DeleteRangeRequest& erase, Pieces* answer) {
  const std::string body = std::move(late_->responses[response_at_].bytes);
  response_bytes_ -= body.size();
  deleted_ = CurrentScan();
  deleted_->AvoidWaiting();
  deleted_->Restart({.keys = {erase.key, erase.range_end}});
  if (!frames_.empty()) deleted_head_ = answer->Reserve();
  deleted_before_ = written_;
  answer->Tail()->append(body);
  written_ += body.size();
}

// A DeleteRange without a transaction is the whole answer, so it has no head.
Result<bool> TxnAnswer::DeletedStep(Pieces* answer) {
  const Result<bool> more =
      deleted_->Step(kDeletedInStep, kDeletedBytesInStep, [&](const mvcc::KeyValue& kv) {
        std::string* to = answer->Tail();
        const size_t before = to->size();
        AppendKeyValue(3, kv, to);
        written_ += to->size() - before;
      });
  if (!more.ok()) return more;
  if (*more) return false;
  deleted_.reset();
  if (frames_.empty()) return true;
  std::string head = HeadOf(kDeleteField, written_ - deleted_before_);
  written_ += head.size();
  answer->Fill(deleted_head_, std::move(head));
  return false;
}

Result<std::string> AnswerInOneGo(mvcc::Store& store, env::Executor& executor, LateTxn late) {
  auto answer = TxnAnswer::Open(store, executor, std::move(late), std::make_shared<IndexBudget>());
  if (!answer.ok()) return answer.status();
  Pieces pieces;
  while (true) {
    TimeSlice slice(executor, env::seconds(1));
    const Result<bool> whole = (*answer)->Run(slice, &pieces);
    if (!whole.ok()) return whole.status();
    if (*whole) return pieces.Join();
  }
}

}  // namespace cairn::etcd
