// The ledger's keys, and access to its records (docs/reference/formats/ledger.md).
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "proto/cairn/ledger.pb.h"
#include "src/base/status.h"
#include "src/store/mvcc/store.h"

namespace cairn::objects {

// A table's letter, and up to three numbers. Keys sort as their numbers do.
class LedgerKey {
 public:
  static LedgerKey Extent(uint64_t extent) { return LedgerKey('e').Add(extent); }
  static LedgerKey Reference(uint64_t extent, uint64_t list, uint32_t index) {
    return LedgerKey('r').Add(extent).Add(list).Add(index, 4);
  }
  static LedgerKey Page(uint64_t list, uint32_t page) {
    return LedgerKey('p').Add(list).Add(page, 4);
  }
  static LedgerKey Trash(uint64_t position) { return LedgerKey('t').Add(position); }
  static LedgerKey Pin(uint64_t list) { return LedgerKey('n').Add(list); }
  static LedgerKey Session(uint64_t session) { return LedgerKey('s').Add(session); }
  static LedgerKey Holding(uint64_t session, uint64_t handle) {
    return LedgerKey('h').Add(session).Add(handle);
  }
  static LedgerKey OnDisk(uint64_t disk, uint64_t extent) {
    return LedgerKey('d').Add(disk).Add(extent);
  }
  static LedgerKey Weak(uint32_t good, uint64_t extent) {
    return LedgerKey('w').Add(good, 1).Add(extent);
  }
  static LedgerKey Queued(uint64_t extent) { return LedgerKey('q').Add(extent); }
  static LedgerKey Segment(uint64_t tenant, uint64_t number) {
    return LedgerKey('o').Add(tenant).Add(number);
  }

  // Of a key whose numbers have 8 bytes.
  static uint64_t FirstNumber(std::string_view key) { return LastNumber(key.substr(0, 10)); }
  static uint64_t LastNumber(std::string_view key);

  std::string_view view() const { return {bytes_, size_}; }

 private:
  explicit LedgerKey(char table) : bytes_{'L', table} {}
  LedgerKey& Add(uint64_t number, int width = 8) {
    while (width-- > 0) bytes_[size_++] = static_cast<char>(number >> (8 * width));
    return *this;
  }

  char bytes_[22];
  size_t size_ = 2;
};

inline constexpr std::string_view kLedgerStateRecord = "ledger/state";
inline constexpr std::string_view kLedgerNodePrefix = "ledger/node/";

Status DamagedLedger();
bool ParseRecord(std::string_view bytes, google::protobuf::MessageLite* record);

// `from` is the store or its transaction. False: there is no such record.
template <class From>
Result<bool> ReadRecord(From& from, const LedgerKey& key, google::protobuf::MessageLite* record,
                        int64_t revision = 0) {
  bool parsed = true;
  const Result<mvcc::RangeSummary> read =
      from.Range({.keys = {key.view(), {}}, .revision = revision},
                 [&](const mvcc::KeyValue& kv) { parsed = ParseRecord(kv.value, record); });
  if (!read.ok()) return read.status();
  if (!parsed) return DamagedLedger();
  return read->count > 0;
}

// An entry's transaction, as the ledger's tables share it. It reads only single keys, so no entry
// grows with the store. It keeps the store's first failure, and then finds and writes nothing.
class LedgerTxn {
 public:
  explicit LedgerTxn(pb::LedgerState state) : state_(std::move(state)) {}

  void Begin(mvcc::WriteTxn& txn) { txn_ = &txn; }
  Status End();
  mvcc::WriteTxn& raw() { return *txn_; }

  bool Get(const LedgerKey& key, google::protobuf::MessageLite* record);
  // `fresh`: the key certainly does not exist, which saves a search in the files.
  void Put(const LedgerKey& key, const google::protobuf::MessageLite& record, bool fresh = false);
  // Adds or deletes a key without a value.
  void Mark(const LedgerKey& key, bool present);
  void Delete(const LedgerKey& key);
  void Note(const Status& status) {
    if (failure_.ok() && !status.ok()) failure_ = status;
  }

  const pb::LedgerState& state() const { return state_; }
  pb::LedgerState& ChangeState() {
    changed_ = true;
    return state_;
  }
  uint64_t NextId() {
    ChangeState().set_last_id(state_.last_id() + 1);
    return state_.last_id();
  }

 private:
  mvcc::WriteTxn* txn_ = nullptr;
  pb::LedgerState state_;
  bool changed_ = false;
  Status failure_;
  std::string value_;  // a member only to avoid allocations
};

}  // namespace cairn::objects
