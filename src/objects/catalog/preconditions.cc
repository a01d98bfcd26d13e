#include "src/objects/catalog/preconditions.h"

#include <algorithm>

#include "src/base/checksum.h"
#include "src/base/mutation.h"
#include "src/objects/catalog/keys.h"
#include "src/objects/catalog/limits.h"
#include "src/objects/catalog/versions.h"

namespace cairn::objects {
namespace {

// `present` is null if there is no object. This ignores `if_id`.
catalogpb::Outcome JudgeConditions(const catalogpb::Conditions& conditions,
                                   const catalogpb::Object* present) {
  if (present == nullptr) {
    return conditions.if_match().empty() ? catalogpb::OK : catalogpb::NO_SUCH_OBJECT;
  }
  const auto matches = [&](const std::string& etag) {
    return etag == "*" || etag == present->etag();
  };
  const bool hold =
      (conditions.if_match().empty() || std::ranges::any_of(conditions.if_match(), matches)) &&
      std::ranges::none_of(conditions.if_none_match(), matches) &&
      (!conditions.has_if_size() || conditions.if_size() == present->size()) &&
      (!conditions.has_if_modified_second() ||
       conditions.if_modified_second() == present->modified() / 1000);
  return hold ? catalogpb::OK : catalogpb::PRECONDITION_FAILED;
}

}  // namespace

bool Preconditions::FindObject(std::string_view key) {
  object_key = catalog_keys::Object(bucket.id(), key);
  exists = records_.Find(object_key, &object);
  if (!exists) object.Clear();
  return exists;
}

bool Preconditions::FindVersion(std::string_view key, std::optional<uint64_t> version) {
  FindObject(key);
  if (!version || (exists && VersionOf(object.object()) == *version)) return exists;
  uint64_t id = *version;
  if (id == 0) {
    catalogpb::History history;
    records_.Find(catalog_keys::History(bucket.id(), key), &history);
    id = history.null_version();
  } else if (id >= kImportedBit) {
    catalogpb::Object index;
    records_.Find(catalog_keys::ImportedVersion(bucket.id(), key, id), &index);
    id = index.id();
  }
  object_key = catalog_keys::Version(bucket.id(), key, id);
  exists = records_.Find(object_key, &object) && VersionOf(object.object()) == *version;
  if (!exists) object.Clear();
  return exists;
}

bool Preconditions::FindMarker(std::string_view key) {
  catalogpb::History history;
  exists = bucket.versioning() != catalogpb::UNVERSIONED &&
           records_.Find(catalog_keys::History(bucket.id(), key), &history) &&
           records_.Find(catalog_keys::Version(bucket.id(), key, history.newest()), &object);
  return exists;
}

bool Preconditions::FindUpload(std::string_view key, uint64_t id) {
  return records_.Find(catalog_keys::Upload(bucket.id(), key, id), &upload);
}

catalogpb::Outcome Preconditions::NewVersion(const catalogpb::Write& write, std::string_view key) {
  if (write.has_lock() && !bucket.has_lock()) return catalogpb::NO_OBJECT_LOCK;
  const bool changes_hold =
      write.lock().has_legal_hold() && write.lock().legal_hold() != upload.lock().legal_hold();
  if ((write.lock().has_mode() && !May(Action::PutObjectRetention, key)) ||
      (changes_hold && !May(Action::PutObjectLegalHold, key)) ||
      (!request_tags->empty() && IsDenied(Action::PutObjectTagging, key))) {
    return catalogpb::ACCESS_DENIED;
  }
  const std::string& version = write.origin().version();
  if (version.empty()) return catalogpb::OK;
  catalogpb::Object index;
  const bool repeats = records_.Find(
      catalog_keys::ImportedVersion(bucket.id(), key, ImportedVersionOf(version)), &index);
  return repeats || bucket.versioning() == catalogpb::UNVERSIONED ? catalogpb::PRECONDITION_FAILED
                                                                  : catalogpb::OK;
}

catalogpb::Outcome Preconditions::Replace(const catalogpb::Conditions& conditions,
                                          std::optional<uint64_t> append_at) const {
  const catalogpb::Object& present = object.object();
  const catalogpb::Outcome outcome = JudgeConditions(conditions, exists ? &present : nullptr);
  if (outcome != catalogpb::OK) return outcome;
  if (append_at && *append_at != present.size()) return catalogpb::INVALID_WRITE_OFFSET;
  const bool changed = conditions.has_if_id() && conditions.if_id() != present.id();
  return changed ? catalogpb::CHANGED : catalogpb::OK;
}

catalogpb::Outcome Preconditions::Put(const catalogpb::Write& write, uint64_t size) {
  const catalogpb::Put& put = write.put();
  request_tags = &put.tags();
  catalogpb::Outcome outcome = Enter(write.bucket(), write.key(), Action::PutObject);
  if (outcome != catalogpb::OK) return outcome;
  if (!put.record().producer().empty()) {
    outcome = Sequence(write);
    if (outcome != catalogpb::OK || repeated != nullptr) return outcome;
  }
  const bool appends = put.has_append_at() || put.has_record();
  if (appends && bucket.versioning() != catalogpb::UNVERSIONED) return catalogpb::VERSIONED;
  outcome = NewVersion(write, write.key());
  if (outcome != catalogpb::OK) return outcome;
  FindObject(write.key());
  outcome = Replace(put.conditions(),
                    put.has_append_at() ? std::optional(put.append_at()) : std::nullopt);
  if (outcome != catalogpb::OK) return outcome;
  const uint64_t present = object.object().size();
  if (size > kMaxObjectBytes - (appends ? present : 0)) return catalogpb::MALFORMED;
  if (!events().HaveRoom(EventOf(write), write.key())) return catalogpb::EVENTS_FULL;
  return Quota(size, appends || Survives(object.object(), bucket) ? 0 : present);
}

// A producer outlives the object, so its numbers go on after a log is rotated.
catalogpb::Outcome Preconditions::Sequence(const catalogpb::Write& write) {
  const catalogpb::Record& record = write.put().record();
  records_.Find(catalog_keys::Producer(bucket.id(), write.key(), record.producer()), &producer);
  if (record.sequence() == producer.sequence() + 1) return catalogpb::OK;
  if (record.sequence() > producer.sequence()) return catalogpb::WRONG_SEQUENCE;
  if (MUTATION("objects-record-appended-again")) return catalogpb::OK;
  const uint64_t back = producer.sequence() - record.sequence();
  if (back >= static_cast<uint64_t>(producer.last_size())) return catalogpb::WRONG_SEQUENCE;
  repeated = &producer.last(producer.last_size() - 1 - static_cast<int>(back));
  // A check comes before the body, and so has no ETag.
  const bool same = write.put().etag().empty() || repeated->hash() == Checksum(write.put().etag());
  return same ? catalogpb::OK : catalogpb::WRONG_SEQUENCE;
}

catalogpb::Outcome Preconditions::PutPart(const catalogpb::Write& write, uint64_t size) {
  const catalogpb::PutPart& put = write.put_part();
  const catalogpb::Outcome outcome = Enter(write.bucket(), write.key(), Action::PutObject);
  if (outcome != catalogpb::OK) return outcome;
  if (!FindUpload(write.key(), put.upload())) return catalogpb::NO_SUCH_UPLOAD;
  if (size > kMaxObjectBytes) return catalogpb::MALFORMED;
  records_.Find(catalog_keys::Part(bucket.id(), put.upload(), put.number()), &part);
  return Quota(size, part.list().bytes());
}

// A write that does not make the bucket larger always passes.
catalogpb::Outcome Preconditions::Quota(uint64_t added, uint64_t freed) const {
  const bool fits = bucket.quota() == 0 || added <= freed ||
                    bucket.bytes() + bucket.upload_bytes() + (added - freed) <= bucket.quota();
  return fits ? catalogpb::OK : catalogpb::QUOTA_EXCEEDED;
}

}  // namespace cairn::objects
