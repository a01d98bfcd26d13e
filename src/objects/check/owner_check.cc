#include "src/objects/check/owner_check.h"

#include <absl/strings/str_cat.h>

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "proto/cairn/objects.pb.h"
#include "src/cluster/membership/majority_clock.h"
#include "src/objects/catalog/commands.h"
#include "src/objects/catalog/keys.h"
#include "src/objects/catalog/records.h"
#include "src/objects/catalog/versions.h"
#include "src/objects/ledger/ledger.h"
#include "src/objects/ledger/losses.h"

namespace cairn::objects {
namespace {

using HarmedObject = diskspb::CheckReport::Object;

constexpr size_t kOwnersAtOnce = 256, kDroppedAtOnce = 64;
// Each may wait for the disk, on the loop of all stores.
constexpr size_t kSlicesInATurn = 64;
constexpr env::Duration kBetweenComparisons = env::milliseconds(1);
constexpr int kMaxUnreportedObjects = 1024;
constexpr env::Duration kWaitForPoll = env::milliseconds(50);
// In a key within a bucket (docs/reference/formats/records.md#catalog).
constexpr size_t kBucketAt = 1, kKindAt = 9;

// The empty list if the record is no owner. Nothing if it is damaged.
std::optional<pb::SliceList> ListIn(std::string_view key, std::string_view value) {
  const char kind = key.size() > kKindAt ? key[kKindAt] : '\0';
  if (kind == 'o' || kind == 'v') {
    catalogpb::ObjectRecord record;
    return ParseRecord(value, &record) ? std::optional(record.list()) : std::nullopt;
  }
  catalogpb::Part part;
  return kind != 'p' || ParseRecord(value, &part) ? std::optional(part.list()) : std::nullopt;
}

void Describe(const mvcc::KeyValue& kv, HarmedObject* object) {
  catalogpb::ObjectRecord record;
  catalogpb::Part part;
  if (kv.key[kKindAt] == 'o') {
    object->set_key(std::string(kv.key.substr(kKindAt + 1)));
  } else if (kv.key[kKindAt] == 'v' && ParseRecord(kv.value, &record)) {
    object->set_key(record.key());
    object->set_detail(
        !record.object().imported_version().empty()
            ? "version " + record.object().imported_version()
        : record.object().has_version()
            ? absl::StrCat("version v", absl::Hex(record.object().id(), absl::kZeroPad16))
            : "version null");
  } else if (ParseRecord(kv.value, &part)) {
    object->set_detail("part " + std::to_string(part.number()) + " of an open upload");
  }
}

// A delete marker comes first, or an older version would pass for the current one. It plans nothing
// if that marker would replace another version, as it does while versioning is suspended.
Status PlanDelete(mvcc::Store& store, const std::string& key, const catalogpb::Object& object,
                  catalogpb::Write* write) {
  CatalogRecords records(store, /*waits=*/true);
  catalogpb::Bucket bucket;
  catalogpb::History history;
  if (!records.FindBucket(write->bucket(), &bucket)) return records.failure();
  const bool current = object.superseded() == 0;
  if (current && bucket.versioning() == catalogpb::SUSPENDED)
    records.Find(catalog_keys::History(bucket.id(), key), &history);
  if (!records.failure().ok() || history.null_version() != 0) return records.failure();
  catalogpb::Delete::Target target;
  target.set_key(key);
  target.mutable_conditions()->set_if_id(object.id());
  catalogpb::Delete& order = *write->mutable_delete_objects();
  if (current) *order.add_targets() = target;
  target.set_version(VersionOf(object));
  if (!current || Survives(object, bucket)) *order.add_targets() = target;
  return OkStatus();
}

class OwnerCheck {
 public:
  OwnerCheck(const ManagerContext& context, const AuditOutcomes& losses, bool drops,
             diskspb::CheckReport* report)
      : context_(context), losses_(losses), drops_(drops), report_(report) {}

  env::Routine<Status> Run();

 private:
  struct Owner {
    std::string key;
    pb::SliceList list;
    // Of the slices that were compared:
    uint32_t slices = 0;
    uint64_t bytes = 0;
    std::map<HarmedObject::Harm, uint64_t> harmed = {};
    Loss recorded = {};  // only for a drop; a refill may have come since the disks were read
  };

  env::Routine<Status> ReadBuckets();
  env::Routine<Status> Check(Owner& owner);
  // Returns how many slices it has compared.
  Result<size_t> Compare(Owner& owner);
  Result<bool> IsReferenced(const Owner& owner, const Slice& slice);
  env::Routine<Status> Report(const Owner& owner);
  env::Routine<Status> PlanAbort(const Owner& owner, catalogpb::Write* write);
  env::Routine<Status> DropPlanned();

  const ManagerContext& context_;
  env::Executor& executor_ = context_.parts.executor;
  const AuditOutcomes& losses_;
  const bool drops_;
  catalogpb::Batch planned_;
  std::vector<HarmedObject> doomed_;  // one for each planned write
  diskspb::CheckReport* const report_;
  std::map<uint64_t, std::string> buckets_;  // their names
  size_t compared_ = 0;                      // slices since the last pause
  ExtentId known_;                           // the last extent whose record was found
};

env::Routine<Status> OwnerCheck::Run() {
  const Status named = co_await ReadBuckets();
  if (!named.ok()) co_return named;
  const std::string all = catalog_keys::Object(0, "").substr(0, kBucketAt);
  background::Pages records(executor_, context_.parts.store,
                            {all, catalog_keys::Behind(all), kOwnersAtOnce, /*values=*/true});
  for (;;) {
    co_await records.Next();
    if (records.empty()) co_return records.status();
    for (const auto& record : records) {
      std::optional<pb::SliceList> list = ListIn(record.key, record.value);
      if (!list) co_return Status(StatusCode::kDataLoss, "an object's record is damaged");
      if (list->count() == 0) continue;
      Owner owner{record.key, *std::move(list)};
      const Status checked = co_await Check(owner);
      if (!checked.ok()) co_return checked;
    }
    const Status dropped = co_await DropPlanned();
    if (!dropped.ok()) co_return dropped;
  }
}

env::Routine<Status> OwnerCheck::ReadBuckets() {
  const auto note = [this](const mvcc::KeyValue& kv) {
    catalogpb::Bucket bucket;
    if (ParseRecord(kv.value, &bucket)) buckets_[bucket.id()] = bucket.name();
    return true;
  };
  const std::string from = catalog_keys::Bucket(""), to = catalog_keys::Behind(from);
  const mvcc::RangeSpec range{.keys = {from, to}};
  co_return co_await background::Scan(executor_, context_.parts.store, range, note);
}

env::Routine<Status> OwnerCheck::Check(Owner& owner) {
  while (report_->harmed_size() >= kMaxUnreportedObjects)
    co_await env::Sleep(executor_, kWaitForPoll);
  do {
    if (compared_ >= kSlicesInATurn) {
      compared_ = 0;
      co_await env::Sleep(executor_, kBetweenComparisons);
    }
    const Result<size_t> compared = Compare(owner);
    if (!compared.ok()) co_return compared.status();
    compared_ += *compared;
  } while (owner.bytes < owner.list.bytes());
  report_->set_owners(report_->owners() + 1);
  if (owner.harmed.empty()) co_return OkStatus();
  co_return co_await Report(owner);
}

Result<size_t> OwnerCheck::Compare(Owner& owner) {
  const ListRange rest{owner.bytes, owner.list.bytes() - owner.bytes};
  const Result<std::vector<Slice>> slices =
      ReadSlices(context_.parts.store, owner.list, rest, kSlicesInATurn);
  if (!slices.ok() && slices.status().code() != StatusCode::kNotFound) return slices.status();
  if (!slices.ok() || slices->empty()) {
    owner.harmed[HarmedObject::UNREFERENCED] += rest.length;
    owner.bytes += rest.length;
    return size_t{1};
  }
  for (const Slice& slice : *slices) {
    const Result<bool> referenced = IsReferenced(owner, slice);
    if (!referenced.ok()) return referenced.status();
    const auto loss = losses_.find(slice.extent.number);
    if (!*referenced) {
      owner.harmed[HarmedObject::UNREFERENCED] += slice.length;
    } else if (const uint64_t lost =
                   loss != losses_.end() ? BytesIn(slice, loss->second.lost) : 0) {
      Loss recorded;
      if (!loss->second.unanswered) {
        if (Status s = Losses(context_.parts.store).Add(slice, &recorded); !s.ok()) return s;
      }
      const bool may_return = loss->second.unanswered || recorded.lost_bytes > recorded.gone_bytes;
      owner.harmed[may_return ? HarmedObject::UNREACHABLE : HarmedObject::LOST] += lost;
      if (drops_) owner.recorded.gone_bytes += recorded.gone_bytes;
    }
    ++owner.slices;
    owner.bytes += slice.length;
  }
  return slices->size();
}

Result<bool> OwnerCheck::IsReferenced(const Owner& owner, const Slice& slice) {
  mvcc::Store& store = context_.parts.store;
  const uint64_t number = slice.extent.number;
  pb::Reference reference;
  Result<bool> found =
      ReadRecord(store, LedgerKey::Reference(number, owner.list.id(), owner.slices), &reference);
  if (!found.ok() || !*found) return found;
  if (reference.offset() != slice.offset || reference.length() != slice.length) return false;
  if (slice.extent == known_) return true;
  pb::ExtentRecord extent;
  found = ReadRecord(store, LedgerKey::Extent(number), &extent);
  if (!found.ok() || !*found) return found;
  if (extent.random() != slice.extent.random || extent.references() == 0) return false;
  known_ = slice.extent;
  return true;
}

// A list that its owner still has was never dropped. So what it lacked, it should have had.
env::Routine<Status> OwnerCheck::Report(const Owner& owner) {
  const auto bucket = buckets_.find(NumberInKey(owner.key, kBucketAt));
  const bool is_part = owner.key[kKindAt] == 'p';
  std::optional<HarmedObject> object;
  catalogpb::ObjectRecord record;
  const auto describe = [&](const mvcc::KeyValue& kv) {
    if (ListIn(kv.key, kv.value).value_or(pb::SliceList()).id() != owner.list.id()) return;
    if (is_part || ParseRecord(kv.value, &record)) Describe(kv, &object.emplace());
  };
  Status status = context_.parts.store.Range({.keys = {owner.key, {}}}, describe).status();
  if (!status.ok() || !object) co_return status;
  object->set_bucket(bucket != buckets_.end() ? bucket->second : "?");
  if (owner.recorded.gone_bytes == 0 || bucket == buckets_.end()) {
    for (const auto& [harm, bytes] : owner.harmed) {
      object->set_harm(harm);
      object->set_bytes(bytes);
      *report_->add_harmed() = *object;
    }
    co_return OkStatus();
  }
  catalogpb::Write write;
  write.mutable_caller()->set_is_operator(true);
  write.set_bucket(object->bucket());
  const bool locked =
      Protects(record.object().lock(), {.reached = context_.parts.clock.ReachedMs().value_or(0)});
  if (is_part) {
    status = co_await PlanAbort(owner, &write);
    if (!write.has_abort_upload()) co_return status;
    object->set_key(write.key());
  } else if (!locked) {
    status = PlanDelete(context_.parts.store, object->key(), record.object(), &write);
  }
  object->set_bytes(owner.recorded.gone_bytes);
  if (!is_part && !write.has_delete_objects()) {
    object->set_detail(locked ? "it is locked" : "enable versioning to drop it");
    *report_->add_harmed() = *std::move(object);
    co_return status;
  }
  doomed_.push_back(*std::move(object));
  *planned_.add_writes() = std::move(write);
  if (doomed_.size() >= kDroppedAtOnce || is_part) status = co_await DropPlanned();
  co_return status;
}

// A part goes with its whole upload. That may have ended already.
env::Routine<Status> OwnerCheck::PlanAbort(const Owner& owner, catalogpb::Write* write) {
  const auto find = [&](const mvcc::KeyValue& kv) {
    catalogpb::Upload upload;
    if (!ParseRecord(kv.value, &upload) || upload.id() != NumberInKey(owner.key, kKindAt + 1))
      return true;
    write->set_key(upload.key());
    write->set_abort_upload(upload.id());
    return false;
  };
  const std::string from = catalog_keys::Uploads(NumberInKey(owner.key, kBucketAt), "");
  const std::string to = catalog_keys::Behind(from);
  const mvcc::RangeSpec range{.keys = {from, to}};
  co_return co_await background::Scan(executor_, context_.parts.store, range, find);
}

env::Routine<Status> OwnerCheck::DropPlanned() {
  if (doomed_.empty()) co_return OkStatus();
  planned_.set_time(context_.parts.clock.NowMs());
  planned_.set_reached(context_.parts.clock.ReachedMs().value_or(0));
  const env::Future<Result<std::string>> applied;
  context_.parts.propose(EncodeBatch(planned_), applied.Setter());
  const Result<std::string> bytes = co_await applied;
  if (!bytes.ok()) co_return bytes.status();
  catalogpb::BatchReply batch;
  CHECK(ParseRecord(*bytes, &batch) && batch.replies_size() == planned_.writes_size(),
        "one reply for each write");
  for (int i = 0; i < batch.replies_size(); ++i) {
    const catalogpb::WriteReply& reply = batch.replies(i);
    const int outcome = reply.deleted().empty() ? reply.outcome() : *reply.deleted().rbegin();
    if (outcome == catalogpb::CHANGED) continue;  // a client has written it again
    if (outcome == catalogpb::EVENTS_FULL) doomed_[i].set_detail("a webhook's queue is full");
    doomed_[i].set_harm(outcome == catalogpb::OK ? HarmedObject::DROPPED : HarmedObject::LOST);
    *report_->add_harmed() = std::move(doomed_[i]);
  }
  planned_.Clear();
  doomed_.clear();
  co_return OkStatus();
}

}  // namespace

env::Routine<Status> CheckOwners(const ManagerContext& context, const AuditOutcomes& losses,
                                 bool drops, diskspb::CheckReport* report) {
  OwnerCheck check(context, losses, drops, report);
  co_return co_await check.Run();
}

}  // namespace cairn::objects
