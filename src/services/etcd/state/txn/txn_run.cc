#include "src/services/etcd/state/txn/txn_run.h"

#include <algorithm>
#include <string_view>
#include <utility>
#include <variant>

#include "src/base/proto.h"
#include "src/services/etcd/state/txn/txn_answer.h"

namespace cairn::etcd {
namespace {

// A slice ends after this many bytes of answers, because values may be large.
constexpr size_t kShownBytesInSlice = 256 << 10;

// Deleting this many keys that follow one another takes as long as one key that must be found first.
// Each piece begins with a search in the files, so many short pieces would take much longer.
constexpr size_t kInOrderForAKey = 4;

// The previous version of a key.
struct Previous {
  bool found = false;
  std::string value;
  int64_t lease = 0;
};

// Appends the previous version as field `field` to *shown, unless that is null.
Result<Previous> ReadPrevious(mvcc::WriteTxn& txn, std::string_view key, bool keep_value,
                              uint32_t field, std::string* shown) {
  Previous previous;
  mvcc::RangeSpec spec;
  spec.keys = {key, {}};
  spec.keys_only = !keep_value && shown == nullptr;
  const Result<mvcc::RangeSummary> summary = txn.Range(spec, [&](const mvcc::KeyValue& kv) {
    previous.found = true;
    previous.lease = kv.lease;
    if (keep_value) previous.value = kv.value;
    if (shown != nullptr) AppendKeyValue(field, kv, shown);
  });
  if (!summary) return summary.status();
  return previous;
}

}  // namespace

Done DoPut(mvcc::WriteTxn& txn, const PutRequest& put, const HeaderBase& base, std::string* to) {
  const bool show = put.prev_kv && to != nullptr;
  apply::Operations operations{.puts = 1, .put_bytes = put.key.size() + put.value.size()};
  std::string_view value = put.value;
  int64_t lease = put.lease;
  Previous previous;
  std::string shown;
  if (show || put.ignore_value || put.ignore_lease) [[unlikely]] {
    Result<Previous> read =
        ReadPrevious(txn, put.key, put.ignore_value, 2, show ? &shown : nullptr);
    if (!read) return {read.status(), {}, {}};
    ++operations.ranges;
    previous = *std::move(read);
    // This was checked before the entry changed anything. But a request that the front end would
    // refuse can still get here: two puts of one key, one of them after its deletion. Then there is
    // nothing to keep.
    if (put.ignore_value) value = previous.value;
    if (put.ignore_lease) lease = previous.lease;
  }
  if (Status status = txn.Put(put.key, value, lease); !status.ok()) {
    return {std::move(status), {}, {}};
  }
  if (to != nullptr) {
    AppendHeader(base, txn.revision(), to);
    to->append(shown);
  }
  return {{}, {}, operations};
}

// ---- A range to delete ----

DeleteRun::DeleteRun(const DeleteRangeRequest& request, const HeaderBase& base, std::string* to)
    : request_(request), base_(base), to_(to) {
  done_.operations.deletes = 1;
  if (request_.prev_kv && to_ != nullptr) done_.operations.ranges = 1;
}

bool DeleteRun::Go(mvcc::WriteTxn& txn, size_t* left) {
  if (*left == 0) return false;
  std::string shown;
  if (request_.prev_kv && to_ != nullptr && !IsAnsweredLate(request_)) {
    const Result<Previous> read = ReadPrevious(txn, request_.key, false, 3, &shown);
    if (!read.ok()) {
      done_.store = read.status();
      return true;
    }
  }
  Result<mvcc::WriteTxn::Deleted> piece = txn.DeleteSome(
      {from_.has_value() ? *from_ : request_.key, request_.range_end}, *left * kInOrderForAKey);
  if (!piece.ok()) {
    done_.store = piece.status();
    return true;
  }
  deleted_ += piece->count;
  if (piece->rest.has_value()) {
    // A piece uses up the slice, whether or not all of its keys were deleted.
    *left = 0;
    from_ = std::move(piece->rest);
    return false;
  }
  *left -= std::min(*left, static_cast<size_t>(piece->count) / kInOrderForAKey + 1);
  if (to_ != nullptr) {
    AppendHeader(base_, txn.revision(), to_);
    ProtoWriter(to_).Int64(2, deleted_);
    to_->append(shown);
  }
  return true;
}

// ---- A transaction ----

TxnRun::TxnRun(ReadView& view, mvcc::WriteTxn* txn, const TxnRequest& request, const TxnPath& path,
               size_t most_bytes, std::string* to)
    : view_(view), txn_(txn), walk_(path), most_bytes_(most_bytes), to_(to) {
  Enter(request, std::nullopt);
}

TxnRun::TxnRun(ReadView& view, mvcc::WriteTxn* txn, const TxnRequest& request, const TxnPath& path,
               size_t most_bytes, LateTxn* late)
    : view_(view), txn_(txn), walk_(path), most_bytes_(most_bytes), late_(late) {
  Enter(request, std::nullopt);
}

bool TxnRun::Go(size_t* left) {
  while (true) {
    if (deleting_.has_value()) {
      if (!deleting_->Go(*txn_, left)) return false;
      Note(deleting_->done());
      if (late_ != nullptr) late_->changes += deleting_->deleted();
      if (deleted_ != nullptr) deleted_->push_back(deleting_->deleted());
      EndAnswer(*deleting_place_);
      deleting_.reset();
    }
    if (!done_.store.ok()) return true;
    Level& level = levels_.back();
    if (level.next < level.operations->size()) {
      const RequestOp& op = (*level.operations)[level.next];
      if (*left == 0) return false;
      --*left;
      ++level.next;
      Do(op);
      if (slice_bytes_ >= kShownBytesInSlice) *left = slice_bytes_ = 0;
      continue;
    }
    const std::optional<Place> place = level.place;
    levels_.pop_back();
    if (!place.has_value()) return true;
    EndAnswer(*place);
  }
}

void TxnRun::Enter(const TxnRequest& request, std::optional<Place> place) {
  const bool succeeded = walk_.Next();
  if (to_ != nullptr) ProtoWriter(to_).Bool(2, succeeded);
  levels_.push_back({succeeded ? &request.success : &request.failure, 0, place});
}

// Starts a response. Everything appended from here to EndAnswer becomes field `field` of one
// ResponseOp.
TxnRun::Place TxnRun::BeginAnswer(uint32_t field) {
  Place place{to_};
  if ((to_ == nullptr && late_ == nullptr) || !done_.answer.ok()) {
    to_ = nullptr;
    return place;
  }
  if (late_ != nullptr) {
    to_ = &late_->responses.emplace_back().bytes;
    return place;
  }
  ProtoWriter writer(to_);
  place.written = true;
  place.op = writer.Begin(3);
  place.response = writer.Begin(field);
  return place;
}

void TxnRun::EndAnswer(const Place& place) {
  if (late_ != nullptr && to_ != nullptr) {
    answer_bytes_ += to_->size();
    slice_bytes_ += to_->size();
    if (answer_bytes_ > most_bytes_) done_.answer = AnswerTooLarge();
  }
  to_ = place.outer;
  if (!place.written) return;
  slice_bytes_ += to_->size() - place.response;
  ProtoWriter writer(to_);
  writer.End(place.response);
  writer.End(place.op);
  if (to_->size() > most_bytes_) done_.answer = AnswerTooLarge();
}

void TxnRun::Note(const Done& done) {
  if (!done.store.ok()) done_.store = done.store;
  if (!done.answer.ok()) done_.answer = done.answer;
  done_.operations += done.operations;
}

// Runs the operation, or starts it if it takes long.
void TxnRun::Do(const RequestOp& op) {
  if (const auto* range = std::get_if<RangeRequest>(&op)) {
    const Place place = BeginAnswer(kRangeField);
    RunRange(*range);
    EndAnswer(place);
  } else if (const auto* put = std::get_if<PutRequest>(&op)) {
    const Place place = BeginAnswer(kPutField);
    Note(DoPut(*txn_, *put, kInnerHeader, to_));
    EndAnswer(place);
    if (late_ != nullptr) ++late_->changes;
  } else if (const auto* erase = std::get_if<DeleteRangeRequest>(&op)) {
    deleting_place_ = BeginAnswer(kDeleteField);
    if (to_ != nullptr && IsAnsweredLate(*erase)) AnswerLater();
    deleting_.emplace(*erase, kInnerHeader, to_);
  } else if (const auto* nested = std::get_if<std::unique_ptr<TxnRequest>>(&op)) {
    if (late_ != nullptr) return Enter(**nested, Place());
    const Place place = BeginAnswer(kTxnField);
    if (to_ != nullptr) AppendHeader(kInnerHeader, 0, to_);
    Enter(**nested, place);
  }
}

void TxnRun::RunRange(const RangeRequest& range) {
  if (to_ == nullptr) return;  // a range changes nothing, and nobody needs the answer
  ++done_.operations.ranges;
  if (late_ != nullptr && !range.range_end.empty()) return AnswerLater();
  const Outcome outcome = AppendRange(view_, range, kInnerHeader, to_);
  if (outcome.ok()) return;
  (outcome.store_failed() ? done_.store : done_.answer) = outcome.status();
}

// The present state is what the response must show.
void TxnRun::AnswerLater() {
  late_->responses.back().late = true;
  late_->responses.back().changes = late_->changes;
}

}  // namespace cairn::etcd
