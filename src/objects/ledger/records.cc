#include "src/objects/ledger/records.h"

namespace cairn::objects {

uint64_t LedgerKey::LastNumber(std::string_view key) {
  uint64_t number = 0;
  for (const char byte : key.substr(key.size() - 8)) {
    number = number << 8 | static_cast<uint8_t>(byte);
  }
  return number;
}

Status DamagedLedger() { return {StatusCode::kDataLoss, "a record of the ledger is damaged"}; }

bool ParseRecord(std::string_view bytes, google::protobuf::MessageLite* record) {
  return record->ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
}

Status LedgerTxn::End() {
  if (std::exchange(changed_, false) && failure_.ok()) {
    state_.SerializeToString(&value_);
    txn_->SetSystem(kLedgerStateRecord, value_);
  }
  txn_ = nullptr;
  return failure_;
}

bool LedgerTxn::Get(const LedgerKey& key, google::protobuf::MessageLite* record) {
  if (!failure_.ok()) return false;
  const Result<bool> found = ReadRecord(*txn_, key, record);
  if (!found.ok()) failure_ = found.status();
  return found.ok() && *found;
}

void LedgerTxn::Put(const LedgerKey& key, const google::protobuf::MessageLite& record, bool fresh) {
  if (!failure_.ok()) return;
  record.SerializeToString(&value_);
  Note(fresh ? txn_->Add(key.view(), value_, 0) : txn_->Put(key.view(), value_, 0));
}

void LedgerTxn::Mark(const LedgerKey& key, bool present) {
  if (!present) return Delete(key);
  if (failure_.ok()) Note(txn_->Put(key.view(), {}, 0));
}

void LedgerTxn::Delete(const LedgerKey& key) {
  if (failure_.ok()) Note(txn_->DeleteRange({key.view(), {}}).status());
}

}  // namespace cairn::objects
