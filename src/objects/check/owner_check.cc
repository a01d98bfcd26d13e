#include "src/objects/check/owner_check.h"

#include <absl/strings/str_cat.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "proto/cairn/objects.pb.h"
#include "src/objects/catalog/keys.h"
#include "src/objects/ledger/ledger.h"

namespace cairn::objects {
namespace {

using HarmedObject = diskspb::CheckReport::Object;

constexpr size_t kOwnersAtOnce = 1024;
// Each may wait for the disk, on the loop of all stores.
constexpr size_t kSlicesInATurn = 64;
constexpr env::Duration kBetweenComparisons = env::milliseconds(1);
constexpr int kMaxUnreportedObjects = 1024;
constexpr env::Duration kWaitForPoll = env::milliseconds(50);
// In a key within a bucket (docs/reference/formats/catalog.md).
constexpr size_t kBucketAt = 1, kKindAt = 9;

// The empty list if the record is no owner. Nothing if it is damaged.
std::optional<pb::SliceList> ListIn(const mvcc::KeyValue& kv) {
  const char kind = kv.key.size() > kKindAt ? kv.key[kKindAt] : '\0';
  if (kind == 'o' || kind == 'v') {
    catalogpb::ObjectRecord record;
    return ParseRecord(kv.value, &record) ? std::optional(record.list()) : std::nullopt;
  }
  catalogpb::Part part;
  return kind != 'p' || ParseRecord(kv.value, &part) ? std::optional(part.list()) : std::nullopt;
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

}  // namespace

OwnerCheck::OwnerCheck(const ManagerDesk& desk, const Losses& losses, diskspb::CheckReport* report,
                       absl::AnyInvocable<void(const Status&)> done)
    : desk_(desk),
      losses_(losses),
      report_(report),
      done_(std::move(done)),
      from_(catalog_keys::Object(0, "").substr(0, kBucketAt)),
      scanner_(desk),
      pause_(desk.parts.executor) {
  const auto note = [this](const mvcc::KeyValue& kv) {
    catalogpb::Bucket bucket;
    if (ParseRecord(kv.value, &bucket)) buckets_[bucket.id()] = bucket.name();
    return true;
  };
  const std::string all = catalog_keys::Bucket("");
  scanner_.Read(all, catalog_keys::Behind(all), note,
                [this](const Status& status) { status.ok() ? ReadOwners() : done_(status); });
}

void OwnerCheck::ReadOwners() {
  read_all_ = true;  // unless the visit stops early
  const auto damaged = std::make_shared<bool>(false);
  const auto note = [this, damaged](const mvcc::KeyValue& kv) {
    std::optional<pb::SliceList> list = ListIn(kv);
    *damaged = !list;
    if (list && list->count() > 0) left_.push_back({std::string(kv.key), *std::move(list)});
    if (left_.size() < kOwnersAtOnce) return !*damaged;
    from_.assign(kv.key).push_back('\0');
    return read_all_ = false;
  };
  scanner_.Read(from_, catalog_keys::Behind(from_.substr(0, kBucketAt)), note,
                [this, damaged](const Status& status) {
                  if (*damaged)
                    return done_({StatusCode::kDataLoss, "an object's record is damaged"});
                  status.ok() ? CompareSome() : done_(status);
                });
}

void OwnerCheck::CompareSome() {
  if (report_->harmed_size() >= kMaxUnreportedObjects) {
    return pause_.After(kWaitForPoll, [this] { CompareSome(); });
  }
  for (size_t slices = 0; slices < kSlicesInATurn;) {
    if (left_.empty()) return read_all_ ? done_(OkStatus()) : ReadOwners();
    Owner& owner = left_.front();
    const Result<size_t> compared = Compare(owner);
    if (!compared.ok()) return done_(compared.status());
    slices += *compared;
    if (owner.bytes < owner.list.bytes()) continue;
    if (Status s = owner.harmed.empty() ? OkStatus() : Report(owner); !s.ok()) return done_(s);
    report_->set_owners(report_->owners() + 1);
    left_.pop_front();
  }
  pause_.After(kBetweenComparisons, [this] { CompareSome(); });
}

Result<size_t> OwnerCheck::Compare(Owner& owner) {
  const ListRange rest{owner.bytes, owner.list.bytes() - owner.bytes};
  const Result<std::vector<Slice>> slices =
      ReadSlices(desk_.parts.store, owner.list, rest, kSlicesInATurn);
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
                   loss != losses_.end() ? BytesIn(slice, loss->second.blocks) : 0) {
      owner.harmed[loss->second.unreachable ? HarmedObject::UNREACHABLE : HarmedObject::LOST] +=
          lost;
    }
    ++owner.slices;
    owner.bytes += slice.length;
  }
  return slices->size();
}

Result<bool> OwnerCheck::IsReferenced(const Owner& owner, const Slice& slice) {
  mvcc::Store& store = desk_.parts.store;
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
    if (ListIn(kv).value_or(pb::SliceList()).id() != owner.list.id()) return;
    for (const auto& [harm, bytes] : owner.harmed) {
      HarmedObject* object = report_->add_harmed();
      object->set_bucket(bucket != buckets_.end() ? bucket->second : "?");
      object->set_harm(harm);
      object->set_bytes(bytes);
      Describe(kv, object);
    }
  };
  return desk_.parts.store.Range({.keys = {owner.key, {}}}, report).status();
}

}  // namespace cairn::objects
