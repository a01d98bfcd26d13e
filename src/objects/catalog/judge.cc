#include "src/objects/catalog/judge.h"

#include <algorithm>

#include "src/objects/catalog/keys.h"
#include "src/objects/catalog/limits.h"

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

catalogpb::Outcome Judge::Identify() {
  if (caller_.is_operator()) return catalogpb::OK;
  const bool known = records_.Find(catalog_keys::AccessKey(caller_.access_key()), &access_key) &&
                     (caller_.key_serial() == 0 || caller_.key_serial() == access_key.serial());
  return known ? catalogpb::OK : catalogpb::NO_SUCH_ACCESS_KEY;
}

bool IsGranted(const catalogpb::AccessKey& key, std::string_view bucket, GrantScope scope) {
  return key.grants().empty() ||
         std::ranges::any_of(key.grants(), [&](const catalogpb::Grant& grant) {
           return grant.bucket() == bucket && (!scope || scope->starts_with(grant.prefix()));
         });
}

catalogpb::Outcome Judge::Enter(std::string_view bucket_name, GrantScope scope, Use use) {
  if (const catalogpb::Outcome outcome = Identify(); outcome != catalogpb::OK) return outcome;
  if ((use == Use::kWrite && access_key.read_only()) ||
      !IsGranted(access_key, bucket_name, scope)) {
    return catalogpb::ACCESS_DENIED;
  }
  if (!records_.FindBucket(bucket_name, &bucket)) return catalogpb::NO_SUCH_BUCKET;
  const bool owns = caller_.is_operator() || bucket.account() == access_key.account();
  const bool expected =
      caller_.expected_owner().empty() || caller_.expected_owner() == bucket.account();
  return owns && expected ? catalogpb::OK : catalogpb::ACCESS_DENIED;
}

bool Judge::FindObject(std::string_view key) {
  object_key = catalog_keys::Object(bucket.id(), key);
  exists = records_.Find(object_key, &object);
  if (!exists) object.Clear();
  return exists;
}

bool Judge::FindUpload(std::string_view key, uint64_t id) {
  return records_.Find(catalog_keys::Upload(bucket.id(), key, id), &upload);
}

// Some clients create the bucket before each upload. So a right to one prefix is enough if the
// bucket exists.
catalogpb::Outcome Judge::CreateBucket(std::string_view name) {
  const catalogpb::Outcome outcome = Enter(name, std::nullopt, Use::kWrite);
  if (outcome == catalogpb::NO_SUCH_BUCKET) {
    const bool may = !caller_.is_operator() && IsGranted(access_key, name, "");
    return may ? catalogpb::OK : catalogpb::ACCESS_DENIED;
  }
  const bool taken = bucket.id() != 0 && bucket.account() != access_key.account();
  return taken ? catalogpb::ALREADY_EXISTS : outcome;
}

catalogpb::Outcome Judge::Replace(const catalogpb::Conditions& conditions,
                                  std::optional<uint64_t> append_at) const {
  const catalogpb::Object& present = object.object();
  const catalogpb::Outcome outcome = JudgeConditions(conditions, exists ? &present : nullptr);
  if (outcome != catalogpb::OK) return outcome;
  if (append_at && *append_at != present.size()) return catalogpb::INVALID_WRITE_OFFSET;
  const bool changed = conditions.has_if_id() && conditions.if_id() != present.id();
  return changed ? catalogpb::CHANGED : catalogpb::OK;
}

catalogpb::Outcome Judge::Put(const catalogpb::Write& write, uint64_t size) {
  const catalogpb::Put& put = write.put();
  catalogpb::Outcome outcome = Enter(write.bucket(), write.key(), Use::kWrite);
  if (outcome != catalogpb::OK) return outcome;
  FindObject(write.key());
  outcome = Replace(put.conditions(),
                    put.has_append_at() ? std::optional(put.append_at()) : std::nullopt);
  if (outcome != catalogpb::OK) return outcome;
  if (size > kMaxObjectBytes - put.append_at()) return catalogpb::MALFORMED;
  return Quota(size, put.has_append_at() ? 0 : object.object().size());
}

catalogpb::Outcome Judge::PutPart(const catalogpb::Write& write, uint64_t size) {
  const catalogpb::PutPart& put = write.put_part();
  const catalogpb::Outcome outcome = Enter(write.bucket(), write.key(), Use::kWrite);
  if (outcome != catalogpb::OK) return outcome;
  if (!FindUpload(write.key(), put.upload())) return catalogpb::NO_SUCH_UPLOAD;
  if (size > kMaxObjectBytes) return catalogpb::MALFORMED;
  records_.Find(catalog_keys::Part(bucket.id(), put.upload(), put.number()), &part);
  return Quota(size, part.list().bytes());
}

// A write that does not make the bucket larger always passes.
catalogpb::Outcome Judge::Quota(uint64_t added, uint64_t freed) const {
  const bool fits = bucket.quota() == 0 || added <= freed ||
                    bucket.bytes() + bucket.upload_bytes() + (added - freed) <= bucket.quota();
  return fits ? catalogpb::OK : catalogpb::QUOTA_EXCEEDED;
}

}  // namespace cairn::objects
