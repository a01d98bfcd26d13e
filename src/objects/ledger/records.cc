#include "src/objects/ledger/records.h"

namespace cairn::objects {

Status DamagedLedger() {
  return {StatusCode::kDataLoss, "a metadata record of extents or disks is damaged"};
}

bool ParseRecord(std::string_view bytes, google::protobuf::MessageLite* record) {
  return record->ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
}

Status LedgerTxn::End() {
  if (std::exchange(changed_, false) && !failed()) {
    CHECK(state_.SerializeToString(&value_), "a message is below 2 GiB");
    txn_->SetSystem(kLedgerStateRecord, value_);
  }
  txn_ = nullptr;
  return failure();
}

}  // namespace cairn::objects
