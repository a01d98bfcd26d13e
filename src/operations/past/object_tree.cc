// A bucket is up to three layers: its objects, its older versions, and the objects of a backup.
#include <algorithm>

#include "src/base/checksum.h"
#include "src/objects/catalog/records.h"
#include "src/objects/ledger/list_pages.h"
#include "src/operations/past/flat_tree.h"

namespace cairn::past {
namespace {

namespace catalog_keys = objects::catalog_keys;

constexpr size_t kMostListedVersions = 1000;

// False: there is no such record.
Result<bool> GetMessage(Source& source, std::string_view key, google::protobuf::MessageLite* to) {
  const Result<std::optional<Record>> record = source.Get(std::string(key));
  if (!record.ok()) return record.status();
  if (*record && !objects::ParseRecord((*record)->value, to)) return objects::DamagedCatalog();
  return record->has_value();
}

Sighting::State StateAt(const catalogpb::Object& object, int64_t at_ms) {
  if (object.modified() > at_ms) return Sighting::State::kTooNew;
  // The version that has replaced it is gone for good.
  if (object.superseded() != 0 && object.superseded() <= at_ms) return Sighting::State::kUnknown;
  return object.delete_marker() ? Sighting::State::kDeleted : Sighting::State::kThere;
}

Result<std::string> ReadObject(Source& source, const Record& record, uint64_t offset) {
  catalogpb::ObjectRecord object;
  if (!objects::ParseRecord(record.value, &object)) return objects::DamagedCatalog();
  if (offset < object.data().size()) return object.data().substr(offset, kPageBytes);
  offset -= object.data().size();
  if (offset >= object.list().bytes()) return objects::DamagedCatalog();
  const auto load = [&source](std::string_view key, objects::pb::SlicePage* page) {
    return GetMessage(source, key, page);
  };
  const uint64_t length = std::min<uint64_t>(kPageBytes, object.list().bytes() - offset);
  const auto slices = objects::ReadSlicesFrom(load, object.list(), {offset, length}, kPageItems);
  if (!slices.ok()) return slices.status();
  std::string bytes;
  for (const objects::Slice& slice : *slices) {
    const Result<std::string> more = source.Read(slice);
    if (!more.ok()) return more;
    bytes += *more;
  }
  return bytes;
}

FlatLayer::Form FormOfObjects(uint64_t bucket, bool older, int64_t at_ms) {
  const auto first_record = [bucket, older](const std::string& key) {
    return older ? catalog_keys::Versions(bucket, key) : catalog_keys::Object(bucket, key);
  };
  const auto sight = [older, at_ms,
                      head = first_record("").size()](Record record) -> Result<Sighting> {
    catalogpb::ObjectRecord parsed;
    if (!objects::ParseRecord(record.value, &parsed)) return objects::DamagedCatalog();
    const catalogpb::Object& object = parsed.object();
    const Item item{.has_bytes = true,
                    .size = object.size(),
                    .changed_ns = object.modified() * 1'000'000,
                    .stamp = Checksum(codec::Encode(object.id(), object.size())) | 1};
    return Sighting{older ? parsed.key() : record.key.substr(head), StateAt(object, at_ms), item,
                    std::move(record)};
  };
  return {first_record, sight, ReadObject};
}

}  // namespace

Result<std::unique_ptr<Tree>> ObjectTree(const TreeParts& parts, std::optional<int64_t> at_ms,
                                         const std::shared_ptr<Source>& fallback) {
  catalogpb::Bucket bucket;
  const auto found = GetMessage(*parts.then, catalog_keys::Bucket(parts.name.thing), &bucket);
  if (!found.ok()) return found.status();
  const uint64_t id = bucket.id();
  std::vector<FlatLayer> layers;
  if (*found && (parts.permit.root || parts.permit.rights.bucket == id)) {
    layers.emplace_back(parts.then, FormOfObjects(id, false, at_ms.value_or(INT64_MAX)));
    if (at_ms && bucket.versions() > 0)
      layers.emplace_back(parts.then, FormOfObjects(id, true, *at_ms));
    if (fallback != nullptr)
      layers.emplace_back(fallback, FormOfObjects(id, false, INT64_MAX), /*is_fallback=*/true);
  }
  return std::unique_ptr<Tree>(std::make_unique<FlatTree>(parts.name, std::move(layers)));
}

Result<BucketHistory> HistoryOfBucket(Source& source, const Name& name) {
  catalogpb::Bucket bucket;
  const Result<bool> found = GetMessage(source, catalog_keys::Bucket(name.thing), &bucket);
  if (!found.ok()) return found.status();
  BucketHistory history{{}, bucket.versioning() == catalogpb::ENABLED};
  if (!*found) return history;
  history.moments.push_back({Origin::Kind::kVersions, bucket.created()});
  // The object comes first, and then its older versions.
  std::vector<RecordRange> ranges = {{catalog_keys::Version(bucket.id(), name.path, UINT64_MAX),
                                      catalog_keys::Version(bucket.id(), name.path, 0)},
                                     {catalog_keys::Object(bucket.id(), name.path)}};
  while (!ranges.empty() && history.moments.size() <= kMostListedVersions) {
    const Result<RecordPage> page = source.Page(ranges.back().from, ranges.back().to, kPageItems);
    if (!page.ok()) return page.status();
    for (const Record& record : page->records) {
      catalogpb::ObjectRecord version;
      if (!objects::ParseRecord(record.value, &version)) return objects::DamagedCatalog();
      history.moments.push_back({Origin::Kind::kVersions, version.object().modified()});
    }
    if (page->rest) {
      ranges.back().from = *page->rest;
    } else {
      ranges.pop_back();
    }
  }
  return history;
}

}  // namespace cairn::past
