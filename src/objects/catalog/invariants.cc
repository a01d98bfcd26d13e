#include "src/objects/catalog/invariants.h"

#include <map>

#include "proto/cairn/objects.pb.h"
#include "src/base/ordered_key.h"
#include "src/objects/catalog/events.h"
#include "src/objects/catalog/keys.h"

namespace cairn::objects {
namespace {

// In the keys of a bucket's contents, the letter of the table follows the bucket's id.
constexpr size_t kTableLetterAt = 9;

struct BucketSums {
  uint64_t objects = 0, versions = 0, bytes = 0, upload_bytes = 0;
  friend bool operator==(const BucketSums&, const BucketSums&) = default;
};

// The older versions and delete markers of one key.
void AuditHistory(mvcc::Audit& audit, uint64_t bucket, const std::string& key) {
  const mvcc::Audit::Record* history = audit.Find(catalog_keys::History(bucket, key));
  uint64_t next = history != nullptr ? history->As<catalogpb::History>().newest() : 0;
  uint64_t newer = 0;
  std::string prefix = catalog_keys::Version(bucket, key, 0);
  prefix.resize(prefix.size() - sizeof(uint64_t));
  for (const auto& [name, record] : audit.Under(prefix)) {
    const auto& version = record.As<catalogpb::ObjectRecord>();
    audit.Require(version.object().id() == next && version.newer() == newer,
                  "versions are linked by age", name);
    const bool latest = newer == 0 && !audit.Has(catalog_keys::Object(bucket, key));
    audit.Require(latest == (version.object().superseded() == 0),
                  "all versions but the latest are superseded", name);
    audit.Require(!latest || version.object().delete_marker(),
                  "the latest version is the object, or a delete marker", name);
    newer = next;
    next = version.older();
  }
  audit.Require(next == 0, "no link leads to a removed version", key);
}

void AuditUpload(mvcc::Audit& audit, uint64_t bucket, const catalogpb::Upload& upload) {
  uint64_t bytes = 0;
  for (const auto& [key, part] : audit.Under(catalog_keys::Parts(bucket, upload.id())))
    bytes += part.As<catalogpb::Part>().list().bytes();
  audit.Require(bytes == upload.bytes(), "an upload counts the bytes of its parts", upload.key());
}

void AuditChangedContents(mvcc::Audit& audit) {
  for (const auto& [key, before] : audit.Changed("O")) {
    const uint64_t bucket = NumberInKey(key, 1);
    const char table = key[kTableLetterAt];
    if (table == 'o' || table == 'h') AuditHistory(audit, bucket, key.substr(kTableLetterAt + 1));
    const mvcc::Audit::Record* now = audit.Find(key);
    if (table == 'u' && now != nullptr) AuditUpload(audit, bucket, now->As<catalogpb::Upload>());
  }
}

std::map<uint64_t, BucketSums> AuditContents(mvcc::Audit& audit, const catalogpb::State& state,
                                             OwnedLists* lists) {
  std::map<uint64_t, BucketSums> buckets;
  for (const auto& [key, record] : audit.Under("O")) {
    BucketSums& sums = buckets[NumberInKey(key, 1)];
    const char table = key[kTableLetterAt];
    if (table == 'u') sums.upload_bytes += record.As<catalogpb::Upload>().bytes();
    if (table == 'p') lists->push_back(&record.As<catalogpb::Part>().list());
    if (table != 'o' && table != 'v') continue;
    const auto& stored = record.As<catalogpb::ObjectRecord>();
    const catalogpb::Object& object = stored.object();
    audit.Require(object.size() == stored.data().size() + stored.list().bytes(),
                  "an object has as many bytes as its size says", key);
    audit.Require(object.id() <= state.last_id(), "later versions will get higher ids", key);
    ++(table == 'o' ? sums.objects : sums.versions);
    sums.bytes += object.size();
    lists->push_back(&stored.list());
  }
  return buckets;
}

// Returns the number of queues. The events of a removed one go later, as deferred work.
uint32_t AuditEventQueues(mvcc::Audit& audit, const mvcc::Store& store, std::string_view prefix) {
  uint32_t count = 0;
  store.VisitSystem(prefix, [&](std::string_view key, std::string_view value) {
    ++count;
    catalogpb::EventQueue queue;
    audit.Require(queue.ParseFromString(std::string(value)) &&
                      audit.Under(catalog_keys::Events(queue.id())).size() == LengthOf(queue),
                  "a queue has an event for each of its positions", key);
  });
  return count;
}

}  // namespace

void CheckCatalogInvariants(mvcc::Audit& audit, const mvcc::Store& store, OwnedLists* lists) {
  catalogpb::State state;
  audit.Require(state.ParseFromString(store.System(catalog_keys::kState).value_or("")),
                "the catalog's state can be parsed");
  audit.RequireNoFall(state.last_id(), "the catalog's last id never falls");
  AuditChangedContents(audit);
  audit.Require(AuditEventQueues(audit, store, kWebhookQueues) == state.webhooks() &&
                    AuditEventQueues(audit, store, kStreamQueues) == state.stream_queues(),
                "the catalog counts its queues of events");

  std::map<uint64_t, BucketSums> sums = AuditContents(audit, state, lists);
  const auto buckets = audit.Under(catalog_keys::Bucket(""));
  audit.Require(buckets.size() == state.buckets(), "the catalog counts its buckets");
  for (const auto& [key, record] : buckets) {
    const auto& bucket = record.As<catalogpb::Bucket>();
    const BucketSums recorded{bucket.objects(), bucket.versions(), bucket.bytes(),
                              bucket.upload_bytes()};
    audit.Require(recorded == sums[bucket.id()], "a bucket's sums are those of its contents", key);
    sums.erase(bucket.id());
  }
  // The uploads of a deleted bucket go later, as deferred work.
  for (const auto& [bucket, left] : sums)
    audit.Require(left.objects + left.versions == 0, "each object has a bucket");
  for (const auto& [key, name] : audit.Under(catalog_keys::AccessKeyName("")))
    audit.Require(audit.Has(catalog_keys::AccessKey(name.As<catalogpb::AccessKey>().id())),
                  "a taken name leads to its access key", key);
}

}  // namespace cairn::objects
