#include "src/objects/catalog/writes.h"

#include <absl/strings/str_format.h>

#include <algorithm>
#include <numeric>
#include <string>
#include <utility>

#include "src/base/checksum.h"
#include "src/base/mutation.h"
#include "src/objects/catalog/commands.h"
#include "src/objects/catalog/deferred_work.h"
#include "src/objects/catalog/keys.h"
#include "src/objects/catalog/lifecycle.h"
#include "src/objects/catalog/limits.h"
#include "src/objects/catalog/old_formats.h"
#include "src/objects/catalog/restore.h"
#include "src/store/auth/directory.h"

namespace cairn::objects {
namespace {

bool IsForOperator(const catalogpb::Write& write) {
  return write.has_add_access_key() || write.has_remove_access_key() || write.has_set_quota() ||
         write.has_expire() || write.has_restore();
}

catalogpb::ObjectRecord* PresentOf(Preconditions& preconditions) {
  return preconditions.exists ? &preconditions.object : nullptr;
}

// The gateway cannot know what a record follows, so the hashes of the whole are made here.
void HashAfterRecord(const catalogpb::Object& before, catalogpb::Put* put) {
  put->set_etag(absl::StrFormat("%016x%016x-a%d", before.id(),
                                Checksum(before.etag() + put->etag()), before.appends() + 1));
  put->clear_checksum();
}

template <class Op, class Record>
void MoveHashes(Op& from, Record* to) {
  to->set_etag(std::move(*from.mutable_etag()));
  if (from.has_checksum()) {
    to->mutable_checksum()->Swap(from.mutable_checksum());
  } else {
    to->clear_checksum();
  }
}

}  // namespace

catalogpb::Outcome CatalogWrites::Apply(Write& write, Reply* reply) {
  if (!IsWellFormed(write)) return catalogpb::MALFORMED;
  if (predates_format6_ && !ConvertFromFormat5(write)) return catalogpb::MALFORMED;
  if (IsForOperator(write) && !write.caller().is_operator()) return catalogpb::ACCESS_DENIED;
  if (full_ && AddsData(write)) return catalogpb::NO_SPACE;
  Preconditions preconditions(records_, write.caller());
  preconditions.predates_format6 = predates_format6_;
  preconditions.request_lock = {&write.lock(), now_};
  switch (write.op_case()) {
    case Write::kExtended:
      return Apply(*write.mutable_extended(), reply);
    case Write::kAddAccessKey:
      if (write.replaces_key()) return ReplaceAccessKey(*write.mutable_add_access_key());
      return AddAccessKey(*write.mutable_add_access_key());
    case Write::kRemoveAccessKey:
      return RemoveAccessKey(write.remove_access_key());
    case Write::kSetQuota:
      return SetQuota(preconditions, write);
    case Write::kCreateBucket:
      return CreateBucket(preconditions, write);
    case Write::kDeleteBucket:
      return DeleteBucket(preconditions, write);
    case Write::kSetVersioning:
      return SetVersioning(preconditions, write);
    case Write::kSetSetting:
      return SetSetting(preconditions, write);
    case Write::kSetPolicy:
      return SetPolicy(preconditions, write);
    case Write::kSetLockRule:
      return SetLockRule(preconditions, write);
    case Write::kSetAccessBlock:
    case Write::kRemoveAccessBlock:
      return SetAccessBlock(preconditions, write);
    case Write::kSetOwnership:
      return SetOwnership(preconditions, write);
    case Write::kSetLock:
      return SetLock(preconditions, write);
    case Write::kSetTags:
      return SetTags(preconditions, write, reply);
    case Write::kExpire:
      return Expire(preconditions, write);
    case Write::kPut:
      return Put(preconditions, write, reply);
    case Write::kDeleteObjects:
      return Delete(preconditions, write, reply);
    case Write::kCreateUpload:
      return CreateUpload(preconditions, write, reply);
    case Write::kPutPart:
      return PutPart(preconditions, write, reply);
    case Write::kComplete:
      return Complete(preconditions, write, reply);
    case Write::kAbortUpload:
      return Abort(preconditions, write);
    case Write::kEvents:
      return ApplyEventChange(records_, preconditions, write, reply);
    case Write::kStage:
      return bodies_.Stage(write.stage(), reply);
    case Write::kRestore:
      return ApplyRestore(records_, ledger_, bodies_.session(), now_, write);
    case Write::OP_NOT_SET:
      break;
  }
  return catalogpb::MALFORMED;
}

// ---- Access keys and buckets

catalogpb::Outcome CatalogWrites::AddAccessKey(catalogpb::AccessKey& key) {
  if (!key.user().empty()) {
    const auth::Directory* users = ClusterUsers(records_);
    const auth::User* user = users != nullptr ? users->FindUser(key.user()) : nullptr;
    if (user == nullptr) return catalogpb::NO_SUCH_USER;
    // A user has asked for this key, and another one may have got its name since.
    if (key.user_id() != 0 && key.user_id() != user->id) return catalogpb::NO_SUCH_USER;
    key.set_user_id(user->id);
  }
  // Members ask at each start, and a key that was removed must not come back.
  const bool too_late = key.initial() && records_.state().had_initial_key();
  if (key.initial()) records_.state().set_had_initial_key(true);
  key.clear_initial();
  catalogpb::AccessKey other;
  if (records_.Find(catalog_keys::AccessKey(key.id()), &other)) {
    other.clear_created();
    other.clear_serial();
    const bool repeated = key.chosen() && other.SerializeAsString() == key.SerializeAsString();
    return repeated ? catalogpb::OK : catalogpb::ALREADY_EXISTS;
  }
  if (too_late) return catalogpb::NO_SUCH_ACCESS_KEY;
  // A key is removed by its id or its name, so neither may be the other of another key.
  if (records_.Find(catalog_keys::AccessKeyName(key.name()), &other) ||
      (key.chosen() && records_.Find(catalog_keys::AccessKeyName(key.id()), &other)) ||
      (records_.Find(catalog_keys::AccessKey(key.name()), &other) && other.chosen())) {
    return catalogpb::ALREADY_EXISTS;
  }
  catalogpb::State& state = records_.state();
  if (state.access_keys() >= kMaxAccessKeys) return catalogpb::NO_SPACE;
  state.set_access_keys(state.access_keys() + 1);
  key.set_created(now_);
  // Gateways cache a secret with its serial. A key that comes back unchanged must work at once.
  key.set_serial(key.chosen() ? SerialOfSecret(key.secret()) : records_.NewId());
  records_.Put(catalog_keys::AccessKey(key.id()), key);
  other.Clear();
  other.set_id(key.id());
  other.set_name(key.name());
  records_.Put(catalog_keys::AccessKeyName(key.name()), other);
  return catalogpb::OK;
}

catalogpb::Outcome CatalogWrites::RemoveAccessKey(const std::string& id_or_name) {
  catalogpb::AccessKey key;
  if (!records_.Find(catalog_keys::AccessKey(id_or_name), &key) &&
      !records_.Find(catalog_keys::AccessKeyName(id_or_name), &key)) {
    return catalogpb::NO_SUCH_ACCESS_KEY;
  }
  records_.Delete(catalog_keys::AccessKey(key.id()));
  records_.Delete(catalog_keys::AccessKeyName(key.name()));
  records_.state().set_access_keys(records_.state().access_keys() - 1);
  return catalogpb::OK;
}

// The old key goes only if nothing can stop the new one.
catalogpb::Outcome CatalogWrites::ReplaceAccessKey(catalogpb::AccessKey& key) {
  const auth::Directory* users = ClusterUsers(records_);
  if (!key.user().empty() && (users == nullptr || users->FindUser(key.user()) == nullptr))
    return catalogpb::NO_SUCH_USER;
  for (const std::string& record :
       {catalog_keys::AccessKey(key.id()), catalog_keys::AccessKey(key.name()),
        catalog_keys::AccessKeyName(key.id())}) {
    catalogpb::AccessKey other;
    if (records_.Find(record, &other) && other.name() != key.name())
      return catalogpb::ALREADY_EXISTS;
  }
  key.clear_initial();
  RemoveAccessKey(key.name());
  return AddAccessKey(key);
}

catalogpb::Outcome CatalogWrites::SetQuota(Preconditions& preconditions, const Write& write) {
  const Outcome outcome = preconditions.Enter(write.bucket(), "", Action::PutBucketPolicy);
  if (outcome != catalogpb::OK) return outcome;
  preconditions.bucket.set_quota(write.set_quota());
  records_.SaveBucket(preconditions.bucket);
  return catalogpb::OK;
}

catalogpb::Outcome CatalogWrites::CreateBucket(Preconditions& preconditions, const Write& write) {
  const Outcome outcome = !write.account().empty()
                              ? preconditions.CreateBucketFor(write.account(), write.bucket())
                              : preconditions.CreateBucket(write.bucket());
  if (outcome != catalogpb::OK) return outcome;
  catalogpb::Bucket& bucket = preconditions.bucket;
  if (write.origin().ends()) {
    if (bucket.id() == 0) return catalogpb::NO_SUCH_BUCKET;
    bucket.mutable_imported()->clear_running();
    records_.SaveBucket(bucket);
    return catalogpb::OK;
  }
  if (bucket.id() != 0)
    return write.has_lock() && !bucket.has_lock() ? catalogpb::NO_OBJECT_LOCK : catalogpb::OK;
  for (const auto implied :
       {Action::PutBucketVersioning, Action::PutBucketObjectLockConfiguration}) {
    if (write.has_lock() && !preconditions.OwnPoliciesAllow(implied, write.bucket(), ""))
      return catalogpb::ACCESS_DENIED;
  }
  if (full_) return catalogpb::NO_SPACE;
  catalogpb::State& state = records_.state();
  if (state.buckets() >= kMaxBuckets) return catalogpb::TOO_MANY_BUCKETS;
  state.set_buckets(state.buckets() + 1);
  preconditions.bucket.set_id(records_.NewId());
  preconditions.bucket.set_name(write.bucket());
  preconditions.bucket.set_account(preconditions.access_key.account());
  bucket.set_created(write.has_origin() ? write.origin().time() : now_);
  if (write.has_lock()) {
    bucket.mutable_lock();
    bucket.set_versioning(catalogpb::ENABLED);
  }
  if (!write.caller().import_source().empty()) {
    bucket.mutable_imported()->set_source(write.caller().import_source());
    bucket.mutable_imported()->set_running(true);
  }
  preconditions.events().Add(catalogpb::Event::BUCKET_CREATED, "", {}, now_);
  records_.SaveBucket(preconditions.bucket);
  return catalogpb::OK;
}

catalogpb::Outcome CatalogWrites::DeleteBucket(Preconditions& preconditions, const Write& write) {
  const Outcome outcome = preconditions.Enter(write.bucket(), "", Action::DeleteBucket);
  if (outcome != catalogpb::OK) return outcome;
  if (preconditions.bucket.objects() + preconditions.bucket.versions() > 0)
    return catalogpb::BUCKET_NOT_EMPTY;
  if (!preconditions.events().HaveRoom(catalogpb::Event::BUCKET_REMOVED, ""))
    return catalogpb::EVENTS_FULL;
  preconditions.events().Add(catalogpb::Event::BUCKET_REMOVED, "", {}, now_);
  if (preconditions.bucket.has_event_rules()) records_.SetEventRules({}, &preconditions.bucket);
  for (int kind = 0; kind < catalogpb::Setting::Kind_ARRAYSIZE; ++kind) {
    records_.Delete(catalog_keys::Setting(preconditions.bucket.id(), kind));
  }
  records_.Delete(catalog_keys::ExpiryPass(preconditions.bucket.id()));
  if (preconditions.bucket.has_policy()) records_.SetPolicy({}, &preconditions.bucket);
  records_.DeleteBucket(write.bucket());
  records_.state().set_buckets(records_.state().buckets() - 1);
  catalogpb::DeferredWork work;
  work.set_bucket(preconditions.bucket.id());
  work.set_drop_uploads(true);
  records_.Defer(catalog_keys::Queue::kNow, work);
  return catalogpb::OK;
}

catalogpb::Outcome CatalogWrites::SetVersioning(Preconditions& preconditions, const Write& write) {
  const Outcome outcome = preconditions.Enter(write.bucket(), "", Action::PutBucketVersioning);
  if (outcome != catalogpb::OK) return outcome;
  if (preconditions.bucket.has_lock() && write.set_versioning() != catalogpb::ENABLED)
    return catalogpb::LOCK_NEEDS_VERSIONS;
  preconditions.bucket.set_versioning(write.set_versioning());
  records_.SaveBucket(preconditions.bucket);
  return catalogpb::OK;
}

catalogpb::Outcome CatalogWrites::SetSetting(Preconditions& preconditions, const Write& write) {
  const Outcome outcome =
      preconditions.Enter(write.bucket(), "", ActionOfSetting(write.set_setting().kind(), true));
  if (outcome != catalogpb::OK) return outcome;
  const catalogpb::Setting& setting = write.set_setting();
  const std::string key = catalog_keys::Setting(preconditions.bucket.id(), setting.kind());
  const bool empty =
      setting.tags().empty() && setting.cors().empty() && setting.lifecycle().empty();
  empty && !setting.encrypted() ? records_.Delete(key) : records_.Put(key, setting);
  if (setting.kind() != catalogpb::Setting::LIFECYCLE) return catalogpb::OK;
  records_.Delete(catalog_keys::ExpiryPass(preconditions.bucket.id()));
  preconditions.bucket.set_expiry_due(empty ? 0 : 1);  // a pass begins at once
  records_.SaveBucket(preconditions.bucket);
  return catalogpb::OK;
}

catalogpb::Outcome CatalogWrites::SetPolicy(Preconditions& preconditions, const Write& write) {
  const bool removes = write.set_policy().statements().empty();
  const Outcome outcome = preconditions.Enter(
      write.bucket(), "", removes ? Action::DeleteBucketPolicy : Action::PutBucketPolicy);
  // A restore sets the saved Deny statements before the bucket opens.
  const bool restores =
      outcome == catalogpb::RESTORING && !predates_format6_ && write.caller().is_operator();
  if (outcome != catalogpb::OK && !restores) return outcome;
  if (preconditions.bucket.access_block().block_policy() && IsPublic(write.set_policy()))
    return preconditions.Refusal(catalogpb::PUBLIC_ACCESS_BLOCKED);
  records_.SetPolicy(write.set_policy(), &preconditions.bucket);
  return catalogpb::OK;
}

catalogpb::Outcome CatalogWrites::SetAccessBlock(Preconditions& preconditions, const Write& write) {
  const Outcome outcome =
      preconditions.Enter(write.bucket(), "", Action::PutBucketPublicAccessBlock);
  if (outcome != catalogpb::OK) return outcome;
  catalogpb::Bucket& bucket = preconditions.bucket;
  bucket.clear_access_block();
  if (write.has_set_access_block()) *bucket.mutable_access_block() = write.set_access_block();
  // This saves the bucket, and corrects the list of public ones.
  catalogpb::Policy policy;
  records_.Find(catalog_keys::Policy(bucket.id()), &policy);
  records_.SetPolicy(policy, &bucket);
  return catalogpb::OK;
}

catalogpb::Outcome CatalogWrites::SetOwnership(Preconditions& preconditions, const Write& write) {
  const Outcome outcome =
      preconditions.Enter(write.bucket(), "", Action::PutBucketOwnershipControls);
  if (outcome != catalogpb::OK) return outcome;
  preconditions.bucket.set_ownership(write.set_ownership());
  records_.SaveBucket(preconditions.bucket);
  return catalogpb::OK;
}

// ---- Locks

catalogpb::Outcome CatalogWrites::SetLockRule(Preconditions& preconditions, const Write& write) {
  const Outcome outcome =
      preconditions.Enter(write.bucket(), "", Action::PutBucketObjectLockConfiguration);
  if (outcome != catalogpb::OK) return outcome;
  if (preconditions.bucket.versioning() != catalogpb::ENABLED)
    return catalogpb::LOCK_NEEDS_VERSIONS;
  *preconditions.bucket.mutable_lock() = write.set_lock_rule();
  records_.SaveBucket(preconditions.bucket);
  return catalogpb::OK;
}

catalogpb::Outcome CatalogWrites::SetLock(Preconditions& preconditions, const Write& write) {
  const Action::Name action =
      write.lock().has_mode() ? Action::PutObjectRetention : Action::PutObjectLegalHold;
  const Outcome outcome =
      preconditions.Enter(write.bucket(), write.key(), action, VersionIn(write.set_lock()));
  if (outcome != catalogpb::OK) return outcome;
  if (!preconditions.bucket.has_lock()) return catalogpb::NO_OBJECT_LOCK;
  if (!preconditions.FindVersion(write.key(), VersionIn(write.set_lock()))) {
    return write.set_lock().has_version() ? catalogpb::NO_SUCH_VERSION : catalogpb::NO_SUCH_OBJECT;
  }
  catalogpb::Object& object = *preconditions.object.mutable_object();
  if (object.delete_marker()) return catalogpb::IS_DELETE_MARKER;
  const Unlock unlock = IsFilling(preconditions.bucket)
                            ? Unlock{.reached = INT64_MAX}
                            : UnlockOf(preconditions, write, write.key());
  if (!ChangeLock(write.lock(), unlock, object.mutable_lock())) return catalogpb::LOCKED;
  if (!preconditions.events().HaveRoom(EventOf(write), write.key())) return catalogpb::EVENTS_FULL;
  preconditions.events().Add(EventOf(write), write.key(), preconditions.object, now_);
  records_.Put(preconditions.object_key, preconditions.object);
  records_.EndQuiet(preconditions.bucket);
  return catalogpb::OK;
}

Unlock CatalogWrites::UnlockOf(Preconditions& preconditions, const Write& write,
                               std::string_view key) const {
  return {reached_,
          write.bypass_governance() && preconditions.May(Action::BypassGovernanceRetention, key,
                                                         VersionOf(preconditions.object.object()))};
}

// ---- Objects

KeyVersions CatalogWrites::VersionsOf(Preconditions& preconditions, const Write& write,
                                      std::string_view key) {
  KeyVersions versions(records_, ledger_, preconditions.bucket, key, now_);
  if (write.has_origin()) versions.SetOrigin(write.origin());
  return versions;
}

void CatalogWrites::Publish(Preconditions& preconditions, const Write& write,
                            catalogpb::ObjectRecord& record, Reply* reply) {
  const std::string& key = write.key();
  VersionsOf(preconditions, write, key).Publish(PresentOf(preconditions), record);
  preconditions.events().Add(EventOf(write), key, record, now_);
  if (auto expiry = ExpiryOf(records_, preconditions.bucket, key, record)) {
    *reply->mutable_expiry() = *std::move(expiry);
  }
  reply->mutable_object()->Swap(record.mutable_object());
}

catalogpb::Object CatalogWrites::DeleteLatest(Preconditions& preconditions, const Write& write,
                                              std::string_view key) {
  catalogpb::Object marker = VersionsOf(preconditions, write, key).Delete(PresentOf(preconditions));
  if (preconditions.exists || marker.delete_marker())
    preconditions.events().AddRemoval(EventOfDelete(preconditions.bucket), key, marker, now_);
  return marker;
}

bool CatalogWrites::RemoveVersion(Preconditions& preconditions, const Write& write,
                                  std::string_view key, const catalogpb::ObjectRecord& version,
                                  Unlock unlock) {
  if (!VersionsOf(preconditions, write, key).Remove(version, unlock)) return false;
  preconditions.events().AddRemoval(catalogpb::Event::DELETE, key, version.object(), now_);
  return true;
}

catalogpb::Outcome CatalogWrites::Put(Preconditions& preconditions, Write& write, Reply* reply) {
  catalogpb::Put& put = *write.mutable_put();
  const uint64_t size = bodies_.SizeOf(put.body());
  Outcome outcome = preconditions.Put(write, size);
  if (outcome != catalogpb::OK) return outcome;
  if (preconditions.repeated != nullptr) {
    reply->set_offset(preconditions.repeated->offset());
    reply->mutable_object()->set_size(preconditions.repeated->end());
    return catalogpb::OK;
  }
  const uint64_t hash = put.has_record() ? Checksum(put.etag()) : 0;
  const bool appends = (put.has_append_at() || put.has_record()) && preconditions.exists;
  if (put.has_record()) reply->set_offset(preconditions.object.object().size());
  if (appends && size == 0) {
    // So an object's id and size always determine its ETag.
    reply->mutable_object()->Swap(preconditions.object.mutable_object());
    NoteRecord(preconditions, write, hash, *reply);
    return catalogpb::OK;
  }
  catalogpb::ObjectRecord record;
  if (appends) record = preconditions.object;
  outcome = bodies_.Fill(put.body(), record.mutable_list());
  if (outcome != catalogpb::OK) return outcome;
  if (appends) {
    if (put.has_record()) HashAfterRecord(record.object(), &put);
    preconditions.object.clear_list();  // it has moved to the new record
    record.clear_part_sizes();
    record.mutable_object()->set_appends(record.object().appends() + 1);
  } else {
    record.mutable_object()->set_id(records_.NewId());
    record.mutable_headers()->Swap(put.mutable_headers());
    record.mutable_tags()->Swap(put.mutable_tags());
    if (write.has_lock()) *record.mutable_object()->mutable_lock() = write.lock();
  }
  if (!put.body().data().empty()) record.set_data(std::move(*put.mutable_body()->mutable_data()));
  MoveHashes(put, record.mutable_object());
  Publish(preconditions, write, record, reply);
  NoteRecord(preconditions, write, hash, *reply);
  records_.SaveBucket(preconditions.bucket);
  return catalogpb::OK;
}

// In the entry of the append, so that no crash comes between the two.
void CatalogWrites::NoteRecord(Preconditions& preconditions, const Write& write, uint64_t hash,
                               const Reply& reply) {
  const catalogpb::Record& record = write.put().record();
  if (record.producer().empty()) return;
  const std::string key =
      catalog_keys::Producer(preconditions.bucket.id(), write.key(), record.producer());
  catalogpb::Producer& producer = preconditions.producer;
  if (producer.sequence() == 0) ForgetProducerLater(records_, key, now_);
  if (producer.last_size() == kRememberedRecords) producer.mutable_last()->DeleteSubrange(0, 1);
  catalogpb::Producer::Appended& appended = *producer.add_last();
  appended.set_hash(hash);
  appended.set_offset(reply.offset());
  appended.set_end(reply.object().size());
  producer.set_sequence(record.sequence());
  producer.set_time(std::max(producer.time(), now_));
  records_.Put(key, producer);
}

catalogpb::Outcome CatalogWrites::Delete(Preconditions& preconditions, const Write& write,
                                         Reply* reply) {
  Outcome outcome = preconditions.Enter(write.bucket(), std::nullopt, Action::DeleteObject);
  if (outcome == catalogpb::ACCESS_DENIED)
    outcome = preconditions.Enter(write.bucket(), std::nullopt, Action::DeleteObjectVersion);
  if (outcome != catalogpb::OK) return outcome;
  if (!preconditions.events().HaveRoom(write.delete_objects())) return catalogpb::EVENTS_FULL;
  const uint64_t objects = preconditions.bucket.objects();
  const bool versioned = preconditions.bucket.versioning() != catalogpb::UNVERSIONED;
  for (const catalogpb::Delete::Target& target : write.delete_objects().targets()) {
    catalogpb::Object version;
    reply->add_deleted(DeleteOne(preconditions, write, target, &version));
    if (versioned) reply->add_versions()->Swap(&version);
  }
  if (versioned || preconditions.bucket.objects() != objects)
    records_.SaveBucket(preconditions.bucket);
  return catalogpb::OK;
}

catalogpb::Outcome CatalogWrites::DeleteOne(Preconditions& preconditions, const Write& write,
                                            const catalogpb::Delete::Target& target,
                                            catalogpb::Object* version) {
  if (target.key().empty() || target.key().size() > kMaxKeyBytes) return catalogpb::MALFORMED;
  if (!preconditions.May(Action::DeleteObject, target.key(), VersionIn(target))) {
    return catalogpb::ACCESS_DENIED;
  }
  if (preconditions.FindVersion(target.key(), VersionIn(target))) {
    const Outcome outcome = preconditions.Replace(target.conditions(), std::nullopt);
    if (outcome != catalogpb::OK) return outcome;
  } else if (target.has_version() || target.conditions().ByteSizeLong() > 0) {
    const bool hidden = !target.has_version() && preconditions.FindMarker(target.key());
    return hidden ? preconditions.Replace(target.conditions(), std::nullopt) : catalogpb::OK;
  }
  if (target.has_version()) {
    *version = preconditions.object.object();
    const Unlock unlock = UnlockOf(preconditions, write, target.key());
    return RemoveVersion(preconditions, write, target.key(), preconditions.object, unlock)
               ? catalogpb::OK
               : catalogpb::LOCKED;
  }
  const Outcome taken = preconditions.NewVersion(write, target.key());
  if (taken == catalogpb::OK) *version = DeleteLatest(preconditions, write, target.key());
  return taken;
}

catalogpb::Outcome CatalogWrites::SetTags(Preconditions& preconditions, Write& write,
                                          Reply* reply) {
  preconditions.request_tags = &write.set_tags().tags();
  const Outcome outcome = preconditions.Enter(
      write.bucket(), write.key(),
      write.set_tags().tags().empty() ? Action::DeleteObjectTagging : Action::PutObjectTagging,
      VersionIn(write.set_tags()));
  if (outcome != catalogpb::OK) return outcome;
  catalogpb::SetTags& set = *write.mutable_set_tags();
  if (!preconditions.FindVersion(write.key(), VersionIn(set))) {
    return set.has_version() ? catalogpb::NO_SUCH_VERSION : catalogpb::NO_SUCH_OBJECT;
  }
  if (preconditions.object.object().delete_marker()) return catalogpb::IS_DELETE_MARKER;
  if (!preconditions.events().HaveRoom(EventOf(write), write.key())) return catalogpb::EVENTS_FULL;
  preconditions.events().Add(EventOf(write), write.key(), preconditions.object, now_);
  preconditions.object.mutable_tags()->Swap(set.mutable_tags());
  records_.Put(preconditions.object_key, preconditions.object);
  records_.EndQuiet(preconditions.bucket);
  reply->mutable_object()->Swap(preconditions.object.mutable_object());
  return catalogpb::OK;
}

// A latest marker goes last, so no reader ever sees a version come back.
bool CatalogWrites::RemoveHistory(Preconditions& preconditions, const Write& write,
                                  std::string_view key, int* budget) {
  const uint64_t bucket = preconditions.bucket.id();
  for (catalogpb::History history; records_.Find(catalog_keys::History(bucket, key), &history);
       --*budget) {
    catalogpb::ObjectRecord version;
    const auto find = [&](uint64_t id) {
      return records_.Find(catalog_keys::Version(bucket, key, id), &version);
    };
    if (*budget == 0 || !find(history.newest())) return false;
    if (version.object().superseded() == 0 && version.older() != 0 && !find(version.older()))
      return false;
    if (!RemoveVersion(preconditions, write, key, version, {.reached = reached_})) return false;
  }
  return true;
}

// Objects, tags and rules may all have changed since the page was read.
catalogpb::Outcome CatalogWrites::Expire(Preconditions& preconditions, const Write& write) {
  const Outcome outcome = preconditions.Enter(write.bucket(), "", Action::DeleteObjectVersion);
  if (outcome != catalogpb::OK) return outcome;
  const catalogpb::Expire& page = write.expire();
  const std::string pass_key = catalog_keys::ExpiryPass(preconditions.bucket.id());
  catalogpb::Expire pass;
  records_.Find(pass_key, &pass);
  if (!IsPassDue(preconditions.bucket, now_) || pass.from() != page.from())
    return catalogpb::CHANGED;
  if (!preconditions.events().HaveRoom(page)) return catalogpb::EVENTS_FULL;

  const Lifecycle rules(records_, preconditions.bucket, page.day());
  int budget = kMaxDeleteTargets;
  for (const catalogpb::Expire::Target& target : page.targets()) {
    const std::string& key = target.key();
    if (target.is_upload()) {
      if (preconditions.FindUpload(key, target.id()) && rules.Ends(preconditions.upload, now_)) {
        EndUpload(preconditions, /*completed=*/false);
      }
    } else if (records_.Find(catalog_keys::Version(preconditions.bucket.id(), key, target.id()),
                             &preconditions.object)) {
      if (rules.EndsAllVersions(key, preconditions.object, now_)) {
        RemoveHistory(preconditions, write, key, &budget);
      } else if (rules.EndsVersion(preconditions.object, target.newer(), now_)) {
        RemoveVersion(preconditions, write, key, preconditions.object, {.reached = reached_});
      }
    } else if (preconditions.FindObject(key) &&
               (rules.EndsObject(key, preconditions.object, now_) ||
                MUTATION("objects-expiry-not-judged-again"))) {
      const bool removed =
          rules.EndsAllVersions(key, preconditions.object, now_) &&
          RemoveHistory(preconditions, write, key, &budget) &&
          RemoveVersion(preconditions, write, key, preconditions.object, {.reached = reached_});
      if (!removed && budget > 0) DeleteLatest(preconditions, write, key);
    }
    // The entry must stay short. The pass stays where it is, and so finds the rest again.
    if (budget == 0) {
      records_.SaveBucket(preconditions.bucket);
      return catalogpb::OK;
    }
  }
  pass.set_from(page.next());
  pass.set_quiet_until(page.quiet_until());
  page.next().empty() ? records_.Delete(pass_key) : records_.Put(pass_key, pass);
  if (page.next().empty())
    preconditions.bucket.set_expiry_due((now_ / page.day() + 1) * page.day());
  records_.SaveBucket(preconditions.bucket, QuietAfter(preconditions.bucket, page));
  return catalogpb::OK;
}

// ---- Uploads

catalogpb::Outcome CatalogWrites::CreateUpload(Preconditions& preconditions, Write& write,
                                               Reply* reply) {
  preconditions.request_tags = &write.create_upload().tags();
  const Outcome outcome = preconditions.Enter(write.bucket(), write.key(), Action::PutObject);
  if (outcome != catalogpb::OK) return outcome;
  if (const Outcome taken = preconditions.NewVersion(write, write.key()); taken != catalogpb::OK)
    return taken;
  catalogpb::Upload& upload = preconditions.upload;
  if (write.create_upload().has_conditions()) {
    *upload.mutable_conditions() = write.create_upload().conditions();
    preconditions.FindObject(write.key());
    const Outcome now = preconditions.Replace(upload.conditions(), std::nullopt);
    if (now != catalogpb::OK) return now;
  }
  if (write.has_lock()) *upload.mutable_lock() = write.lock();
  upload.set_id(records_.NewId());
  upload.set_key(write.key());
  upload.set_created(now_);
  *upload.mutable_checksum() = write.create_upload().checksum();
  upload.mutable_headers()->Swap(write.mutable_create_upload()->mutable_headers());
  upload.mutable_tags()->Swap(write.mutable_create_upload()->mutable_tags());
  records_.Put(catalog_keys::Upload(preconditions.bucket.id(), write.key(), upload.id()), upload);
  records_.EndQuiet(preconditions.bucket);
  reply->set_upload(upload.id());
  if (ledger_.is_encrypted()) reply->mutable_object()->set_encrypted(true);
  return catalogpb::OK;
}

catalogpb::Outcome CatalogWrites::PutPart(Preconditions& preconditions, Write& write,
                                          Reply* reply) {
  catalogpb::PutPart& put = *write.mutable_put_part();
  Outcome outcome = preconditions.PutPart(write, bodies_.SizeOf(put.body()));
  if (outcome != catalogpb::OK) return outcome;
  catalogpb::Part part;
  outcome = bodies_.Fill(put.body(), part.mutable_list());
  if (outcome != catalogpb::OK) return outcome;
  part.set_number(put.number());
  part.set_modified(now_);
  MoveHashes(put, &part);
  if (preconditions.part.list().count() > 0) ledger_.Drop(preconditions.part.list());
  records_.Put(catalog_keys::Part(preconditions.bucket.id(), put.upload(), put.number()), part);

  const uint64_t added = part.list().bytes();
  const uint64_t freed = preconditions.part.list().bytes();
  preconditions.upload.set_version(preconditions.upload.version() + 1);
  preconditions.upload.set_bytes(preconditions.upload.bytes() + added - freed);
  records_.Put(catalog_keys::Upload(preconditions.bucket.id(), write.key(), put.upload()),
               preconditions.upload);
  preconditions.bucket.set_upload_bytes(preconditions.bucket.upload_bytes() + added - freed);
  records_.SaveBucket(preconditions.bucket);
  reply->set_modified(now_);
  if (IsEncrypted(ledger_, {}, part.list())) reply->mutable_object()->set_encrypted(true);
  return catalogpb::OK;
}

void CatalogWrites::EndUpload(Preconditions& preconditions, bool completed) {
  const catalogpb::Upload& upload = preconditions.upload;
  records_.Delete(catalog_keys::Upload(preconditions.bucket.id(), upload.key(), upload.id()));
  preconditions.bucket.set_upload_bytes(preconditions.bucket.upload_bytes() - upload.bytes());
  DropPartsLater(records_, preconditions.bucket.id(), upload, completed);
}

catalogpb::Outcome CatalogWrites::Complete(Preconditions& preconditions, Write& write,
                                           Reply* reply) {
  catalogpb::Complete& complete = *write.mutable_complete();
  Outcome outcome = preconditions.Enter(write.bucket(), write.key(), Action::PutObject);
  if (outcome != catalogpb::OK) return outcome;
  const std::string completion_key =
      catalog_keys::Completion(preconditions.bucket.id(), complete.upload());
  catalogpb::Completion completion;
  if (!preconditions.FindUpload(write.key(), complete.upload())) {
    const bool repeated = records_.Find(completion_key, &completion) &&
                          completion.key() == write.key() &&
                          completion.digest() == complete.digest();
    if (!repeated) return catalogpb::NO_SUCH_UPLOAD;
    reply->mutable_object()->Swap(completion.mutable_object());
    return catalogpb::OK;
  }
  if (preconditions.upload.version() != complete.version()) return catalogpb::CHANGED;
  preconditions.FindObject(write.key());
  outcome = preconditions.Replace(complete.conditions(), std::nullopt);
  if (outcome == catalogpb::OK)
    outcome = preconditions.Replace(preconditions.upload.conditions(), std::nullopt);
  if (outcome == catalogpb::OK) outcome = preconditions.NewVersion(write, write.key());
  if (outcome != catalogpb::OK) return outcome;
  if (!preconditions.events().HaveRoom(EventOf(write), write.key())) return catalogpb::EVENTS_FULL;
  const uint64_t size = bodies_.SizeOf(complete.body());
  if (size == 0 && complete.body().has_draft()) return catalogpb::SESSION_ENDED;
  // The parts have passed the quota already.
  if (size != std::accumulate(complete.sizes().begin(), complete.sizes().end(), uint64_t{0}) ||
      size > std::min(preconditions.upload.bytes(), kMaxObjectBytes)) {
    return catalogpb::MALFORMED;
  }
  catalogpb::ObjectRecord record;
  outcome = bodies_.Fill(complete.body(), record.mutable_list());
  if (outcome != catalogpb::OK) return outcome;

  record.mutable_object()->set_id(records_.NewId());
  record.mutable_headers()->Swap(preconditions.upload.mutable_headers());
  if (complete.has_part_checksums()) {
    // They may be long, and few reads need them.
    records_.Put(catalog_keys::PartChecksums(preconditions.bucket.id(), record.object().id()),
                 complete.part_checksums());
  }
  record.mutable_tags()->Swap(preconditions.upload.mutable_tags());
  if (preconditions.upload.has_lock())
    *record.mutable_object()->mutable_lock() = preconditions.upload.lock();
  if (write.has_lock()) record.mutable_object()->mutable_lock()->MergeFrom(write.lock());
  record.mutable_part_sizes()->Swap(complete.mutable_sizes());
  MoveHashes(complete, record.mutable_object());
  Publish(preconditions, write, record, reply);
  EndUpload(preconditions, /*completed=*/size == preconditions.upload.bytes());
  records_.SaveBucket(preconditions.bucket);

  completion.set_key(write.key());
  completion.set_digest(complete.digest());
  *completion.mutable_object() = reply->object();
  records_.Put(completion_key, completion);
  ForgetCompletionLater(records_, preconditions.bucket.id(), complete.upload(), now_);
  return catalogpb::OK;
}

catalogpb::Outcome CatalogWrites::Abort(Preconditions& preconditions, const Write& write) {
  const Outcome outcome =
      preconditions.Enter(write.bucket(), write.key(), Action::AbortMultipartUpload);
  if (outcome != catalogpb::OK) return outcome;
  if (!preconditions.FindUpload(write.key(), write.abort_upload()))
    return catalogpb::NO_SUCH_UPLOAD;
  EndUpload(preconditions, /*completed=*/false);
  records_.SaveBucket(preconditions.bucket);
  return catalogpb::OK;
}

}  // namespace cairn::objects
