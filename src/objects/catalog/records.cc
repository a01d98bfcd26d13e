#include "src/objects/catalog/records.h"

namespace cairn::objects {

Status DamagedCatalog() {
  return {StatusCode::kDataLoss, "a record of the catalog of objects cannot be decoded"};
}

bool CatalogRecords::Find(std::string_view key, google::protobuf::MessageLite* to) {
  if (!failure_.ok()) return false;
  bool found = false;
  const mvcc::RangeSpec spec{.keys = {key, {}}};
  const auto visit = [&](const mvcc::KeyValue& kv) {
    found = ParseRecord(kv.value, to);
    if (!found) Fail(DamagedCatalog());
  };
  if (txn_ != nullptr) {
    Fail(txn_->Range(spec, visit).status());
  } else if (waits_) {
    Fail(store_.Range(spec, visit).status());
  } else if (const auto summary = store_.RangeNow(spec, visit); !summary.ok()) {
    Fail(summary.status());
  } else if (!summary->has_value()) {
    cold_key_ = key;
    Fail({StatusCode::kUnavailable, "the read would wait for the disk"});
  }
  return found;
}

bool CatalogRecords::FindBucket(std::string_view name, catalogpb::Bucket* to) {
  const auto changed = buckets_.find(name);
  if (changed == buckets_.end()) return Find(catalog_keys::Bucket(name), to);
  *to = changed->second;
  return true;
}

catalogpb::State& CatalogRecords::state() {
  if (!state_) {
    const std::string record = store_.System(catalog_keys::kState).value_or("");
    if (!ParseRecord(record, &state_.emplace())) Fail(DamagedCatalog());
  }
  return *state_;
}

void CatalogRecords::Fail(const Status& why) {
  if (failure_.ok() && !why.ok()) failure_ = why;
}

void CatalogRecords::Put(std::string_view key, const google::protobuf::MessageLite& record) {
  if (!failure_.ok()) return;
  record.SerializeToString(&buffer_);
  Fail(txn_->Put(key, buffer_, 0));
  ++counts_->puts;
  counts_->put_bytes += key.size() + buffer_.size();
}

void CatalogRecords::Delete(std::string_view key) {
  if (!failure_.ok()) return;
  Fail(txn_->DeleteRange({key, {}}).status());
  ++counts_->deletes;
}

void CatalogRecords::SaveBucket(const catalogpb::Bucket& bucket) {
  buckets_[bucket.name()] = bucket;
}

void CatalogRecords::DeleteBucket(std::string_view name) {
  buckets_.erase(std::string(name));
  Delete(catalog_keys::Bucket(name));
}

uint64_t CatalogRecords::NewId() {
  state().set_last_id(state().last_id() + 1);
  return state().last_id();
}

void CatalogRecords::AddChore(catalog_keys::Queue queue, const catalogpb::Chore& chore) {
  catalogpb::State::Queue& positions = queue == catalog_keys::Queue::kNow
                                           ? *state().mutable_chores_now()
                                           : *state().mutable_chores_later();
  Put(catalog_keys::Chore(queue, positions.end()), chore);
  positions.set_end(positions.end() + 1);
}

Status CatalogRecords::End() {
  for (const auto& [name, bucket] : buckets_) Put(catalog_keys::Bucket(name), bucket);
  if (state_ && failure_.ok()) txn_->SetSystem(catalog_keys::kState, state_->SerializeAsString());
  return failure_;
}

}  // namespace cairn::objects
