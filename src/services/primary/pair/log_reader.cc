#include "src/services/primary/pair/log_reader.h"

#include <utility>

#include "src/services/primary/operations.h"

namespace cairn::primary {
namespace {

Holder HolderOf(const mvccpb::KeyValue& kv, const pb::ResponseHeader& header) {
  const size_t end = kv.value().find('\n');
  return {kv.create_revision(), kv.lease(), kv.value().substr(0, end),
          end == std::string::npos ? "" : kv.value().substr(end + 1), header.cluster_id()};
}

}  // namespace

std::string HolderValue(const PairOptions& options) {
  return options.save_line.empty() ? options.url : options.url + "\n" + options.save_line;
}

LogReader::LogReader(Store& store, const PairOptions& options, env::Task changed,
                     std::function<void(const Status&)> refused)
    : store_(store),
      options_(options),
      keys_(options.name),
      changed_(std::move(changed)),
      refused_(std::move(refused)) {
  Read();
}

std::optional<LogReader::Item> LogReader::Take() {
  ReadIfRoom();
  if (items_.empty()) return std::nullopt;
  Item item = std::move(items_.front());
  items_.pop_front();
  bytes_ -= sizeof item + item.bytes.size();
  return item;
}

void LogReader::Refresh() {
  watch_ = read_ = nullptr;
  ReadIfRoom();
}

// A backup that lags must still learn who the primary is, to pass requests on.
void LogReader::ReadIfRoom() {
  if (watch_ == nullptr && read_ == nullptr && bytes_ <= options_.max_backlog_bytes / 2) Read();
}

// If the last batch is no longer there, the log was cut, or replaced by another one. Then this starts
// again with its oldest batch.
void LogReader::Read() {
  pb::TxnRequest txn;
  IfCreatedAt(txn, keys_.Batch(last_number_), last_revision_);
  SetRange(txn.add_success(), keys_.primary());
  // With a limit instead of an end, the store would count all the rest for each page.
  SetRange(txn.add_success(), keys_.Batch(last_number_ + 1),
           keys_.Batch(last_number_ + 1 + options_.page_batches));
  SetRange(txn.add_failure(), keys_.primary());
  SetRange(txn.add_failure(), keys_.Batch(1), keys_.Batch(UINT64_MAX)).set_limit(1);
  read_ = store_.Txn(txn, [this](Result<pb::TxnResponse> answer) { OnRead(std::move(answer)); });
}

void LogReader::OnRead(Result<pb::TxnResponse> answer) {
  if (!answer.ok()) return refused_(answer.status());
  read_ = nullptr;
  holder_ =
      KeysOf(*answer, 0).empty() ? Holder() : HolderOf(KeysOf(*answer, 0)[0], answer->header());
  if (!answer->succeeded()) {
    last_number_ = 0;
    last_revision_ = -1;
  }
  auto& batches = KeysOf(*answer, 1);
  for (mvccpb::KeyValue& kv : batches) Receive(kv);
  const uint64_t asked_for = answer->succeeded() ? options_.page_batches : 1;
  if (static_cast<uint64_t>(batches.size()) < asked_for) {
    pb::WatchCreateRequest watch;
    watch.set_key(keys_.folder());
    watch.set_range_end(EndOfFolder(keys_.folder()));
    watch.set_start_revision(answer->header().revision() + 1);
    watch_ = store_.Watch(
        watch, [this](pb::WatchResponse& response) { OnEvents(response); }, [this] { Refresh(); });
  }
  changed_();
}

void LogReader::OnEvents(pb::WatchResponse& response) {
  const std::string primary = keys_.primary();
  for (mvccpb::Event& event : *response.mutable_events()) {
    const bool put = event.type() == mvccpb::Event::PUT;
    if (event.kv().key() == primary) {
      holder_ = put ? HolderOf(event.kv(), response.header()) : Holder();
    } else if (put) {
      Receive(*event.mutable_kv());
    }
  }
  if (bytes_ > options_.max_backlog_bytes) watch_ = nullptr;
  changed_();
}

void LogReader::Receive(mvccpb::KeyValue& kv) {
  const std::optional<uint64_t> number = keys_.NumberOf(kv.key());
  if (!number) return;
  const bool after_gap = last_number_ == 0 || *number != last_number_ + 1;
  bytes_ += sizeof(Item) + kv.value().size();
  items_.push_back({*number, after_gap, std::move(*kv.mutable_value())});
  last_number_ = *number;
  last_revision_ = kv.create_revision();
}

}  // namespace cairn::primary
