#include "src/services/zookeeper/tree/record_txn.h"

#include <utility>

namespace cairn::zookeeper {

void RecordTxn::Put(std::string_view key, bool exists, std::string_view value, int64_t lease) {
  BeginChange(key);
  Write(key, exists, value, lease);
}

void RecordTxn::Delete(std::string_view key) {
  if (!failure_.ok()) return;
  BeginChange(key);
  AddWork(key.size());
  Note(txn_->DeleteRange({key, {}}).status());
}

void RecordTxn::PutDeferred(std::string_view key, bool exists, std::string_view value) {
  if (!exists) return Put(key, exists, value);
  if (key != deferred_key_) {
    WriteDeferred();
    deferred_key_ = key;
  }
  deferred_value_ = value;
  if (revision_ == Revision::kUnused) revision_ = Revision::kOwed;
}

// Unless a revision is owed, this joins the last one that was taken. So a refused request takes
// none.
void RecordTxn::WriteDeferred() {
  if (deferred_key_.empty()) return;
  if (revision_ == Revision::kOwed) {
    revision_ = Revision::kTaken;
    txn_->BeginRevision();
  }
  Write(deferred_key_, /*exists=*/true, deferred_value_, /*lease=*/0);
  deferred_key_.clear();
}

void RecordTxn::BeginChange(std::string_view key) {
  if (key == deferred_key_) deferred_key_.clear();
  if (std::exchange(revision_, Revision::kTaken) != Revision::kTaken) txn_->BeginRevision();
}

void RecordTxn::Write(std::string_view key, bool exists, std::string_view value, int64_t lease) {
  if (!failure_.ok()) return;
  AddWork(key.size() + value.size());
  ++totals_.puts;
  totals_.put_bytes += key.size() + value.size();
  Note(exists ? txn_->Put(key, value, lease) : txn_->Add(key, value, lease));
}

}  // namespace cairn::zookeeper
