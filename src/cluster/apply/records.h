// Records: typed records in an entry's transaction. It keeps the store's first failure, and then finds
// and writes nothing. So the rules of a state machine handle no such errors, and it looks once, at the
// end. src/base/ordered_key.h makes the keys.
//
// A `Format` has these static functions:
//
//   void Encode(const T& record, std::string* to);  // replaces *to
//   bool Decode(std::string_view bytes, T* record);
//   Status Damaged();                               // the error if Decode fails
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/store/mvcc/store.h"

namespace cairn::apply {

// `from` is the store or its transaction. False: there is no such record.
template <class Format>
Result<bool> ReadRecord(auto& from, std::string_view key, auto* record, int64_t revision = 0) {
  bool whole = true;
  const Result<mvcc::RangeSummary> read =
      from.Range({.keys = {key, {}}, .revision = revision},
                 [&](const mvcc::KeyValue& kv) { whole = Format::Decode(kv.value, record); });
  if (!read.ok()) return read.status();
  if (!whole) return Format::Damaged();
  return read->count > 0;
}

template <class Format>
class Records {
 public:
  void Begin(mvcc::WriteTxn& txn) { txn_ = &txn; }
  mvcc::WriteTxn& raw() { return *txn_; }

  const Status& failure() const { return failure_; }
  bool failed() const { return !failure_.ok(); }
  void Note(const Status& status) {
    if (failure_.ok() && !status.ok()) failure_ = status;
  }

  bool Get(std::string_view key, auto* record) {
    if (failed()) return false;
    const Result<bool> found = apply::ReadRecord<Format>(*txn_, key, record);
    if (!found.ok()) Note(found.status());
    return found.ok() && *found;
  }
  // `fresh`: the key certainly does not exist, which saves a search in the files.
  void Put(std::string_view key, const auto& record, bool fresh = false) {
    Format::Encode(record, &value_);
    if (!failed()) Note(fresh ? txn_->Add(key, value_, 0) : txn_->Put(key, value_, 0));
  }
  // A key without a value.
  void PutEmpty(std::string_view key) {
    if (!failed()) Note(txn_->Put(key, {}, 0));
  }
  // Returns whether the key existed.
  bool Delete(std::string_view key) {
    if (failed()) return false;
    const Result<int64_t> deleted = txn_->DeleteRange({key, {}});
    if (!deleted.ok()) Note(deleted.status());
    return deleted.ok() && *deleted > 0;
  }

 protected:
  mvcc::WriteTxn* txn_ = nullptr;  // null outside an entry
  std::string value_;              // of the last Put

 private:
  Status failure_;
};

}  // namespace cairn::apply
