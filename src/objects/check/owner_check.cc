#include "src/objects/check/owner_check.h"

#include <absl/strings/str_cat.h>

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "proto/cairn/objects.pb.h"
#include "src/objects/catalog/keys.h"
#include "src/objects/ledger/ledger.h"

namespace cairn::objects {
namespace {

using HarmedObject = diskspb::CheckReport::Object;

constexpr size_t kOwnersAtOnce = 256;
// Each may wait for the disk, on the loop of all stores.
constexpr size_t kSlicesInATurn = 64;
constexpr env::Duration kBetweenComparisons = env::milliseconds(1);
constexpr int kMaxUnreportedObjects = 1024;
constexpr env::Duration kWaitForPoll = env::milliseconds(50);
// In a key within a bucket (docs/reference/formats/catalog.md).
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
        record.object().has_version()
            ? absl::StrCat("version v", absl::Hex(record.object().id(), absl::kZeroPad16))
            : "version null");
  } else if (ParseRecord(kv.value, &part)) {
    object->set_detail("part " + std::to_string(part.number()) + " of an open upload");
  }
}

uint64_t BytesIn(const Slice& slice, const std::vector<BlockRange>& blocks) {
  uint64_t bytes = 0;
  for (const BlockRange range : blocks) {
    const uint32_t begin = std::max(slice.offset, range.begin * kBlockDataBytes);
    const uint32_t end = std::min(slice.offset + slice.length, range.end * kBlockDataBytes);
    if (begin < end) bytes += end - begin;
  }
  return bytes;
}

class OwnerCheck {
 public:
  OwnerCheck(const ManagerContext& context, const AuditOutcomes& losses,
             diskspb::CheckReport* report)
      : context_(context), losses_(losses), report_(report) {}

  env::Routine<Status> Run();

 private:
  struct Owner {
    std::string key;
    pb::SliceList list;
    // Of the slices that were compared:
    uint32_t slices = 0;
    uint64_t bytes = 0;
    std::map<HarmedObject::Harm, uint64_t> harmed = {};
  };

  env::Routine<Status> ReadBuckets();
  env::Routine<Status> Check(Owner& owner);
  // Returns how many slices it has compared.
  Result<size_t> Compare(Owner& owner);
  Result<bool> IsReferenced(const Owner& owner, const Slice& slice);
  Status Report(const Owner& owner);

  const ManagerContext& context_;
  env::Executor& executor_ = context_.parts.executor;
  const AuditOutcomes& losses_;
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
  co_return owner.harmed.empty() ? OkStatus() : Report(owner);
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
      owner.harmed[loss->second.unanswered ? HarmedObject::UNREACHABLE : HarmedObject::LOST] +=
          lost;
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
Status OwnerCheck::Report(const Owner& owner) {
  const auto bucket = buckets_.find(LedgerKey::LastNumber(owner.key.substr(0, kKindAt)));
  const auto report = [&](const mvcc::KeyValue& kv) {
    if (ListIn(kv.key, kv.value).value_or(pb::SliceList()).id() != owner.list.id()) return;
    for (const auto& [harm, bytes] : owner.harmed) {
      HarmedObject* object = report_->add_harmed();
      object->set_bucket(bucket != buckets_.end() ? bucket->second : "?");
      object->set_harm(harm);
      object->set_bytes(bytes);
      Describe(kv, object);
    }
  };
  return context_.parts.store.Range({.keys = {owner.key, {}}}, report).status();
}

}  // namespace

env::Routine<Status> CheckOwners(const ManagerContext& context, const AuditOutcomes& losses,
                                 diskspb::CheckReport* report) {
  OwnerCheck check(context, losses, report);
  co_return co_await check.Run();
}

}  // namespace cairn::objects
