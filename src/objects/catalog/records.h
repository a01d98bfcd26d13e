// CatalogRecords: the records as one read or one entry sees them. Callers look at failure() once, at
// the end.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "proto/cairn/objects.pb.h"
#include "src/base/status.h"
#include "src/cluster/apply/stats.h"
#include "src/objects/catalog/keys.h"
#include "src/objects/ledger/records.h"
#include "src/store/mvcc/store.h"

namespace cairn::auth {
class Directory;
}

namespace cairn::objects {

Status DamagedCatalog();

class CatalogRecords : private apply::Records<ProtoFormat<DamagedCatalog>> {
 public:
  // For a read. Unless it `waits`, it fails where it would wait for the disk, and sets cold_key().
  CatalogRecords(mvcc::Store& store, bool waits) : store_(store), waits_(waits) {}
  CatalogRecords(mvcc::Store& store, mvcc::WriteTxn& txn, apply::Operations& counts)
      : store_(store), counts_(&counts) {
    Begin(txn);
  }

  bool Find(std::string_view key, google::protobuf::MessageLite* to);
  bool FindBucket(std::string_view name, catalogpb::Bucket* to);
  // Whether a system record's key begins so. It copies no value.
  bool HasSystem(std::string_view prefix) const {
    bool found = false;
    store_.VisitSystem(prefix, [&found](std::string_view, std::string_view) { found = true; });
    return found;
  }
  // In an entry, End saves its changes.
  catalogpb::State& state();
  // Likewise. `key` is that of a system record. The id 0 means that there is no such queue.
  catalogpb::EventQueue& EventQueueAt(const std::string& key);
  const catalogpb::EventRules& EventRulesOf(uint64_t bucket);

  // That of the store's group. Without it, the keys of users are refused.
  const auth::Directory* directory = nullptr;
  // Temporary keys end by this time. It is 0 for jobs, which go on after the end of their key.
  int64_t now = 0;

  using Records::failure;
  using Records::Note;
  const std::string& cold_key() const { return cold_key_; }

  // ---- Only in an entry

  void Put(std::string_view key, const google::protobuf::MessageLite& record, bool fresh = false);
  void Delete(std::string_view key);
  // The sums change with each write, so End writes each bucket once.
  void SaveBucket(const catalogpb::Bucket& bucket, int64_t quiet_until = 0);
  // For a write that leaves the sums alone, but may make a lifecycle rule apply sooner.
  void EndQuiet(const catalogpb::Bucket& bucket) {
    if (bucket.quiet_until() != 0) SaveBucket(bucket);
  }
  void DeleteBucket(std::string_view name);
  void SetPolicy(const catalogpb::Policy& policy, catalogpb::Bucket* bucket);  // and saves it
  void SetEventRules(const catalogpb::EventRules& rules, catalogpb::Bucket* bucket);  // likewise
  uint64_t NewId();
  void Defer(catalog_keys::Queue queue, const catalogpb::DeferredWork& work);
  Status End();

 private:
  mvcc::Store& store_;
  apply::Operations* const counts_ = nullptr;
  const bool waits_ = true;
  std::map<std::string, catalogpb::Bucket, std::less<>> buckets_;  // changed, and not yet written
  std::optional<catalogpb::State> state_;
  std::map<std::string, catalogpb::EventQueue> event_queues_;
  std::map<uint64_t, catalogpb::EventRules> event_rules_;
  std::string cold_key_;
};

}  // namespace cairn::objects
