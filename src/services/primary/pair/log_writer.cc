#include "src/services/primary/pair/log_writer.h"

#include <algorithm>
#include <utility>

#include "src/base/mutation.h"
#include "src/base/probe.h"
#include "src/services/primary/operations.h"

namespace cairn::primary {

LogWriter::LogWriter(Store& store, const PairOptions& options, Reign reign, env::Task progress,
                     std::function<void(const Status&)> refused)
    : store_(store),
      options_(options),
      keys_(options.name),
      revision_(reign.revision),
      progress_(std::move(progress)),
      refused_(std::move(refused)),
      committed_(reign.last_batch) {}

void LogWriter::Add(const Record& record) {
  if (batches_.empty() || !batches_.back().open) batches_.emplace_back();
  Unlogged& batch = batches_.back();
  bytes_ -= batch.bytes.size();
  AppendRecord(record, &batch.bytes);
  bytes_ += batch.bytes.size();
  batch.open = batch.bytes.size() < options_.batch_bytes;
  Send();
}

void LogWriter::AddCheckpoint(std::string_view bytes) {
  const uint64_t first = committed_ + batches_.size() + 1;
  for (uint64_t index = 0; !bytes.empty(); ++index) {
    const std::string_view piece = bytes.substr(0, options_.batch_bytes);
    bytes.remove_prefix(piece.size());
    batches_.emplace_back().bytes = EncodePiece({index, bytes.empty(), piece});
    bytes_ += batches_.back().bytes.size();
  }
  Await(0, [this, first](Fate fate) {
    if (fate != Fate::kCommitted) return;
    needed_ = first;
    Cut(1);
  });
  Send();
}

void LogWriter::Await(size_t held_bytes, OnFate on_fate) {
  if (batches_.empty()) return on_fate(Fate::kCommitted);
  batches_.back().waiters.push_back(std::move(on_fate));
  batches_.back().held_bytes += held_bytes;
  bytes_ += held_bytes;
}

void LogWriter::Abandon() {
  stopped_ = true;
  cut_ = nullptr;
  for (Unlogged& batch : std::exchange(batches_, {})) {
    for (OnFate& waiter : batch.waiters) waiter(batch.sent ? Fate::kUnknown : Fate::kNeverSent);
  }
}

void LogWriter::Send() {
  for (size_t i = 0; !stopped_ && i < std::min(batches_.size(), options_.batches_in_flight); ++i) {
    Unlogged& batch = batches_[i];
    if (batch.call != nullptr) continue;
    const uint64_t number = committed_ + 1 + i;
    const std::string key = keys_.Batch(number);
    pb::TxnRequest txn;
    if (!MUTATION("pair-append-without-comparison")) {
      IfCreatedAt(txn, keys_.primary(), revision_);
      IfPresent(txn, keys_.Batch(number - 1));
      IfAbsent(txn, key);
    }
    SetPut(txn.add_success(), key, batch.bytes);
    // The first try nearly always succeeds, so only a later one asks why it fails.
    if (batch.sent) {
      SetRange(txn.add_failure(), keys_.primary()).set_keys_only(true);
      SetRange(txn.add_failure(), key).set_keys_only(true);
    }
    batch.open = false;
    batch.sent = true;
    batch.call = store_.Txn(txn, [this, number, first = i == 0](Result<pb::TxnResponse> answer) {
      OnAppended(number, first, std::move(answer));
    });
  }
}

void LogWriter::OnAppended(uint64_t number, bool was_first, Result<pb::TxnResponse> answer) {
  if (stopped_) return;
  if (!answer.ok()) return Refuse(answer.status());
  if (answer->succeeded()) return Commit(number);
  if (answer->responses_size() > 0) {
    const auto& primary = KeysOf(*answer, 0);
    if (primary.empty() || primary[0].create_revision() != revision_)
      return Refuse({StatusCode::kAborted, "its key `primary` is gone"});
    // Nobody else writes during this reign, so the batch has arrived twice.
    if (!KeysOf(*answer, 1).empty()) {
      PROBE("pair", "a batch arrives twice");
      return Commit(number);
    }
    if (was_first) return Refuse({StatusCode::kAborted, "somebody has deleted the end of its log"});
  }
  // The reason is not known yet, or it has overtaken the batch before it.
  batches_[number - committed_ - 1].call = nullptr;
  if (number == committed_ + 1) Send();
}

// The batches before `number` are in the log too, whether or not their answers have come.
void LogWriter::Commit(uint64_t number) {
  for (; committed_ < number; ++committed_) {
    Unlogged batch = std::move(batches_.front());
    batches_.pop_front();
    bytes_ -= batch.bytes.size() + batch.held_bytes;
    for (OnFate& waiter : batch.waiters) waiter(Fate::kCommitted);
  }
  Send();
  progress_();
}

// Deletes the batches before `end`, and learns which one is the oldest now. What an error leaves
// goes with the next checkpoint.
void LogWriter::Cut(uint64_t end) {
  pb::TxnRequest txn;
  IfCreatedAt(txn, keys_.primary(), revision_);
  pb::DeleteRangeRequest& deletion = *txn.add_success()->mutable_request_delete_range();
  deletion.set_key(keys_.log_folder());
  deletion.set_range_end(keys_.Batch(end));
  pb::RangeRequest& oldest = SetRange(txn.add_success(), keys_.Batch(end), keys_.Batch(needed_));
  oldest.set_keys_only(true);
  oldest.set_limit(1);
  cut_ = store_.Txn(txn, [this](Result<pb::TxnResponse> answer) {
    if (!answer.ok() || !answer->succeeded() || KeysOf(*answer, 1).empty()) return;
    if (const auto number = keys_.NumberOf(KeysOf(*answer, 1)[0].key()))
      Cut(std::min(*number + options_.cut_batches, needed_));
  });
}

void LogWriter::Refuse(const Status& why) {
  stopped_ = true;
  refused_(why);
}

}  // namespace cairn::primary
