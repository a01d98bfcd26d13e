#include "src/objects/catalog/records.h"

#include "src/objects/catalog/policy.h"

namespace cairn::objects {

Status DamagedCatalog() {
  return {StatusCode::kDataLoss, "a record of the catalog of objects cannot be decoded"};
}

bool CatalogRecords::Find(std::string_view key, google::protobuf::MessageLite* to) {
  if (txn_ != nullptr) return Get(key, to);
  if (failed()) return false;
  bool found = false;
  const mvcc::RangeSpec spec{.keys = {key, {}}};
  const auto visit = [&](const mvcc::KeyValue& kv) {
    found = ParseRecord(kv.value, to);
    if (!found) Note(DamagedCatalog());
  };
  if (waits_) {
    Note(store_.Range(spec, visit).status());
  } else if (const auto summary = store_.RangeNow(spec, visit); !summary.ok()) {
    Note(summary.status());
  } else if (!summary->has_value()) {
    cold_key_ = key;
    Note({StatusCode::kUnavailable, "the read would wait for the disk"});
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
    if (!ParseRecord(record, &state_.emplace())) Note(DamagedCatalog());
  }
  return *state_;
}

catalogpb::EventQueue& CatalogRecords::EventQueueAt(const std::string& key) {
  const auto [at, added] = event_queues_.try_emplace(key);
  if (added && !ParseRecord(store_.System(key).value_or(""), &at->second)) Note(DamagedCatalog());
  return at->second;
}

const catalogpb::EventRules& CatalogRecords::EventRulesOf(uint64_t bucket) {
  const auto [at, added] = event_rules_.try_emplace(bucket);
  if (added) Find(catalog_keys::EventRules(bucket), &at->second);
  return at->second;
}

void CatalogRecords::Put(std::string_view key, const google::protobuf::MessageLite& record,
                         bool fresh) {
  if (failed()) return;
  Records::Put(key, record, fresh);
  ++counts_->puts;
  counts_->put_bytes += key.size() + value_.size();
}

void CatalogRecords::Delete(std::string_view key) {
  if (failed()) return;
  ++counts_->deletes;
  Records::Delete(key);
}

void CatalogRecords::SaveBucket(const catalogpb::Bucket& bucket, int64_t quiet_until) {
  (buckets_[bucket.name()] = bucket).set_quiet_until(quiet_until);
}

void CatalogRecords::DeleteBucket(std::string_view name) {
  buckets_.erase(std::string(name));
  Delete(catalog_keys::Bucket(name));
}

void CatalogRecords::SetPolicy(const catalogpb::Policy& policy, catalogpb::Bucket* bucket) {
  if (failed()) return;
  bucket->set_has_policy(!policy.statements().empty());
  bucket->set_is_public(IsPublic(policy));
  SaveBucket(*bucket);
  const std::string key = catalog_keys::Policy(bucket->id());
  bucket->has_policy() ? Put(key, policy) : Delete(key);
  const std::string listed = std::string(catalog_keys::kPublic) + bucket->name();
  const bool open = bucket->is_public() && !bucket->access_block().restrict_policy();
  open ? txn_->SetSystem(listed, "") : txn_->EraseSystem(listed);
}

void CatalogRecords::SetEventRules(const catalogpb::EventRules& rules, catalogpb::Bucket* bucket) {
  bucket->set_has_event_rules(!rules.rules().empty());
  SaveBucket(*bucket);
  const std::string key = catalog_keys::EventRules(bucket->id());
  bucket->has_event_rules() ? Put(key, rules) : Delete(key);
  event_rules_.erase(bucket->id());
}

uint64_t CatalogRecords::NewId() {
  state().set_last_id(state().last_id() + 1);
  return state().last_id();
}

void CatalogRecords::Defer(catalog_keys::Queue queue, const catalogpb::DeferredWork& work) {
  catalogpb::State::Queue& positions = queue == catalog_keys::Queue::kNow
                                           ? *state().mutable_deferred_now()
                                           : *state().mutable_deferred_later();
  Put(catalog_keys::DeferredWork(queue, positions.end()), work);
  positions.set_end(positions.end() + 1);
}

Status CatalogRecords::End() {
  for (const auto& [name, bucket] : buckets_) Put(catalog_keys::Bucket(name), bucket);
  if (state_ && !failed()) txn_->SetSystem(catalog_keys::kState, state_->SerializeAsString());
  for (const auto& [key, queue] : event_queues_) {
    if (failed()) break;
    if (queue.id() != 0) {
      txn_->SetSystem(key, queue.SerializeAsString());
    } else if (store_.System(key)) {
      txn_->EraseSystem(key);
    }
  }
  return failure();
}

}  // namespace cairn::objects
