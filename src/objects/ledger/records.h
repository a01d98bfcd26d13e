// The ledger's keys, and access to its records (docs/reference/formats/records.md#ledger).
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "proto/cairn/ledger.pb.h"
#include "src/base/check.h"
#include "src/base/ordered_key.h"
#include "src/base/status.h"
#include "src/cluster/apply/records.h"
#include "src/store/mvcc/store.h"

namespace cairn::objects {

// A table's letter, and up to three numbers. Keys sort as their numbers do.
class LedgerKey {
 public:
  static LedgerKey Extent(uint64_t extent) { return {'e', extent}; }
  static LedgerKey Reference(uint64_t extent, uint64_t list, uint32_t index) {
    return {'r', extent, list, index};
  }
  static LedgerKey Page(uint64_t list, uint32_t page) { return {'p', list, page}; }
  static LedgerKey Trash(uint64_t position) { return {'t', position}; }
  static LedgerKey Pin(uint64_t list) { return {'n', list}; }
  static LedgerKey Session(uint64_t session) { return {'s', session}; }
  static LedgerKey Holding(uint64_t session, uint64_t handle) { return {'h', session, handle}; }
  static LedgerKey OnDisk(uint64_t disk, uint64_t extent) { return {'d', disk, extent}; }
  static LedgerKey Weak(uint32_t good, uint64_t extent) {
    return {'w', static_cast<uint8_t>(good), extent};
  }
  static LedgerKey Queued(uint64_t extent) { return {'q', extent}; }
  static LedgerKey Unswept(uint64_t extent) { return {'u', extent}; }
  static LedgerKey Segment(uint64_t tenant, uint64_t number) { return {'o', tenant, number}; }

  // Of a key whose numbers have 8 bytes.
  static uint64_t FirstNumber(std::string_view key) { return NumberInKey(key, 2); }
  static uint64_t LastNumber(std::string_view key) { return NumberInKey(key, key.size() - 8); }

  std::string_view view() const { return {bytes_, size_}; }

 private:
  template <class First, class... More>
  LedgerKey(char table, First first, More... more)
      : size_(static_cast<size_t>(WriteOrderedKey(bytes_, 'L', table, first, more...) - bytes_)) {}

  char bytes_[22];
  size_t size_;
};

inline constexpr std::string_view kLedgerStateRecord = "ledger/state";
inline constexpr std::string_view kLedgerNodePrefix = "ledger/node/";

Status DamagedLedger();
bool ParseRecord(std::string_view bytes, google::protobuf::MessageLite* record);

// A Format for apply::Records.
template <Status (*kDamaged)()>
struct ProtoFormat {
  using Message = google::protobuf::MessageLite;
  static void Encode(const Message& record, std::string* to) {
    CHECK(record.SerializeToString(to), "a message is below 2 GiB");
  }
  static bool Decode(std::string_view bytes, Message* record) { return ParseRecord(bytes, record); }
  static Status Damaged() { return kDamaged(); }
};

// `from` is the store or its transaction. False: there is no such record.
Result<bool> ReadRecord(auto& from, const LedgerKey& key, google::protobuf::MessageLite* record,
                        int64_t revision = 0) {
  return apply::ReadRecord<ProtoFormat<DamagedLedger>>(from, key.view(), record, revision);
}

// An entry's transaction, as the ledger's tables share it. It reads only single keys, so no entry
// grows with the store.
class LedgerTxn : public apply::Records<ProtoFormat<DamagedLedger>> {
 public:
  explicit LedgerTxn(pb::LedgerState state) : state_(std::move(state)) {}

  Status End();

  bool Get(const LedgerKey& key, google::protobuf::MessageLite* record) {
    return Records::Get(key.view(), record);
  }
  void Put(const LedgerKey& key, const google::protobuf::MessageLite& record, bool fresh = false) {
    Records::Put(key.view(), record, fresh);
  }
  void Delete(const LedgerKey& key) { Records::Delete(key.view()); }
  // Adds or deletes a key without a value.
  void Mark(const LedgerKey& key, bool present) { present ? PutEmpty(key.view()) : Delete(key); }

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
  pb::LedgerState state_;
  bool changed_ = false;
};

}  // namespace cairn::objects
