// RecordTxn: the store's transaction, as the tree uses it. It counts its work, so that long entries
// can be cut into slices.
//
// It also keeps the first failure of the store. After that it finds nothing and writes nothing. So
// the rules of the tree handle no such errors; the owner checks failure() after each step.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/services/zookeeper/tree/records.h"
#include "src/store/mvcc/store.h"

namespace cairn::zookeeper {

class RecordTxn {
 public:
  struct Totals {
    size_t work = 0;  // in reads or writes of small records
    uint64_t puts = 0, put_bytes = 0;
  };

  void Begin(mvcc::WriteTxn& txn) {
    txn_ = &txn;
    totals_ = {};
  }
  mvcc::WriteTxn& raw() { return *txn_; }
  // The changes between these two take one revision, if there are any.
  void BeginRevision() { revision_ = Revision::kUnused; }
  void EndRevision() {
    if (revision_ == Revision::kOwed) WriteDeferred();
  }

  // Calls `visit` with the record, if there is one. Its views are valid during the visit.
  template <class Record, class Visit>
  bool Get(std::string_view key, Visit visit) {
    if (!failure_.ok()) return false;
    bool found = false;
    AddWork(key.size());
    const auto take = [&](const mvcc::KeyValue& stored) {
      totals_.work += stored.value.size() / kBytesForAUnit;
      Record record;
      found = Decode(stored, &record);
      if (!found) return Note(DamagedRecord());
      visit(record);
    };
    if (key == deferred_key_) {
      take({.key = key, .value = deferred_value_});
    } else if (const auto read = txn_->Range({.keys = {key, {}}}, take); !read.ok()) {
      Note(read.status());
    }
    return found;
  }
  void Put(std::string_view key, bool exists, std::string_view value, int64_t lease = 0);
  void Delete(std::string_view key);
  // As Put, but several changes of one key in a row make only one version. Nobody reads the
  // revisions within an entry. Call WriteDeferred before the entry ends.
  void PutDeferred(std::string_view key, bool exists, std::string_view value);
  void WriteDeferred();

  void AddWork(size_t bytes) { totals_.work += 1 + bytes / kBytesForAUnit; }
  const Totals& totals() const { return totals_; }
  void Note(const Status& status) {
    if (!status.ok() && failure_.ok()) failure_ = status;
  }
  const Status& failure() const { return failure_; }

 private:
  static constexpr size_t kBytesForAUnit = 512;
  // kOwed: its only change so far is deferred.
  enum class Revision : uint8_t { kUnused, kOwed, kTaken };

  void BeginChange(std::string_view key);
  void Write(std::string_view key, bool exists, std::string_view value, int64_t lease);

  mvcc::WriteTxn* txn_ = nullptr;
  Revision revision_ = Revision::kUnused;
  std::string deferred_key_, deferred_value_;  // the key is empty, or exists in the store
  Totals totals_;
  Status failure_;
};

}  // namespace cairn::zookeeper
