#include "src/objects/catalog/writes.h"

#include <absl/strings/str_format.h>

#include <algorithm>
#include <numeric>
#include <string>
#include <utility>

#include "src/base/checksum.h"
#include "src/base/mutation.h"
#include "src/objects/catalog/chores.h"
#include "src/objects/catalog/commands.h"
#include "src/objects/catalog/keys.h"
#include "src/objects/catalog/lifecycle.h"
#include "src/objects/catalog/limits.h"

namespace cairn::objects {
namespace {

bool IsForOperator(const catalogpb::Write& write) {
  return write.has_add_access_key() || write.has_remove_access_key() || write.has_set_quota() ||
         write.has_expire();
}

catalogpb::ObjectRecord* PresentOf(Judge& judge) { return judge.exists ? &judge.object : nullptr; }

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
  if (IsForOperator(write) && !write.caller().is_operator()) return catalogpb::ACCESS_DENIED;
  if (full_ && AddsData(write)) return catalogpb::NO_SPACE;
  Judge judge(records_, write.caller());
  switch (write.op_case()) {
    case Write::kAddAccessKey:
      return AddAccessKey(*write.mutable_add_access_key());
    case Write::kRemoveAccessKey:
      return RemoveAccessKey(write.remove_access_key());
    case Write::kSetQuota:
      return SetQuota(judge, write);
    case Write::kCreateBucket:
      return CreateBucket(judge, write);
    case Write::kDeleteBucket:
      return DeleteBucket(judge, write);
    case Write::kSetVersioning:
      return SetVersioning(judge, write);
    case Write::kSetSetting:
      return SetSetting(judge, write);
    case Write::kSetTags:
      return SetTags(judge, write, reply);
    case Write::kExpire:
      return Expire(judge, write);
    case Write::kPut:
      return Put(judge, write, reply);
    case Write::kDeleteObjects:
      return Delete(judge, write, reply);
    case Write::kCreateUpload:
      return CreateUpload(judge, write, reply);
    case Write::kPutPart:
      return PutPart(judge, write, reply);
    case Write::kComplete:
      return Complete(judge, write, reply);
    case Write::kAbortUpload:
      return Abort(judge, write);
    case Write::kStage:
      return bodies_.Stage(write.stage(), reply);
    case Write::OP_NOT_SET:
      break;
  }
  return catalogpb::MALFORMED;
}

// ---- Access keys and buckets

catalogpb::Outcome CatalogWrites::AddAccessKey(catalogpb::AccessKey& key) {
  catalogpb::AccessKey other;
  if (records_.Find(catalog_keys::AccessKey(key.id()), &other) ||
      records_.Find(catalog_keys::AccessKeyName(key.name()), &other)) {
    return catalogpb::ALREADY_EXISTS;
  }
  catalogpb::State& state = records_.state();
  if (state.access_keys() >= kMaxAccessKeys) return catalogpb::NO_SPACE;
  state.set_access_keys(state.access_keys() + 1);
  key.set_created(now_);
  key.set_serial(records_.NewId());
  records_.Put(catalog_keys::AccessKey(key.id()), key);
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

catalogpb::Outcome CatalogWrites::SetQuota(Judge& judge, const Write& write) {
  const Outcome outcome = judge.Enter(write.bucket(), "", Judge::Use::kWrite);
  if (outcome != catalogpb::OK) return outcome;
  judge.bucket.set_quota(write.set_quota());
  records_.SaveBucket(judge.bucket);
  return catalogpb::OK;
}

catalogpb::Outcome CatalogWrites::CreateBucket(Judge& judge, const Write& write) {
  const Outcome outcome = judge.CreateBucket(write.bucket());
  if (outcome != catalogpb::OK || judge.bucket.id() != 0) return outcome;
  if (full_) return catalogpb::NO_SPACE;
  catalogpb::State& state = records_.state();
  if (state.buckets() >= kMaxBuckets) return catalogpb::TOO_MANY_BUCKETS;
  state.set_buckets(state.buckets() + 1);
  judge.bucket.set_id(records_.NewId());
  judge.bucket.set_name(write.bucket());
  judge.bucket.set_account(judge.access_key.account());
  judge.bucket.set_created(now_);
  records_.SaveBucket(judge.bucket);
  return catalogpb::OK;
}

catalogpb::Outcome CatalogWrites::DeleteBucket(Judge& judge, const Write& write) {
  const Outcome outcome = judge.Enter(write.bucket(), "", Judge::Use::kWrite);
  if (outcome != catalogpb::OK) return outcome;
  if (judge.bucket.objects() + judge.bucket.versions() > 0) return catalogpb::BUCKET_NOT_EMPTY;
  for (int kind = 0; kind < catalogpb::Setting::Kind_ARRAYSIZE; ++kind) {
    records_.Delete(catalog_keys::Setting(judge.bucket.id(), kind));
  }
  records_.Delete(catalog_keys::ExpiryPass(judge.bucket.id()));
  records_.DeleteBucket(write.bucket());
  records_.state().set_buckets(records_.state().buckets() - 1);
  catalogpb::Chore chore;
  chore.set_bucket(judge.bucket.id());
  chore.set_drop_uploads(true);
  records_.AddChore(catalog_keys::Queue::kNow, chore);
  return catalogpb::OK;
}

catalogpb::Outcome CatalogWrites::SetVersioning(Judge& judge, const Write& write) {
  const Outcome outcome = judge.Enter(write.bucket(), "", Judge::Use::kWrite);
  if (outcome != catalogpb::OK) return outcome;
  judge.bucket.set_versioning(write.set_versioning());
  records_.SaveBucket(judge.bucket);
  return catalogpb::OK;
}

catalogpb::Outcome CatalogWrites::SetSetting(Judge& judge, const Write& write) {
  const Outcome outcome = judge.Enter(write.bucket(), "", Judge::Use::kWrite);
  if (outcome != catalogpb::OK) return outcome;
  const catalogpb::Setting& setting = write.set_setting();
  const std::string key = catalog_keys::Setting(judge.bucket.id(), setting.kind());
  const bool empty =
      setting.tags().empty() && setting.cors().empty() && setting.lifecycle().empty();
  empty ? records_.Delete(key) : records_.Put(key, setting);
  if (setting.kind() != catalogpb::Setting::LIFECYCLE) return catalogpb::OK;
  records_.Delete(catalog_keys::ExpiryPass(judge.bucket.id()));
  judge.bucket.set_expiry_due(empty ? 0 : 1);  // a pass begins at once
  records_.SaveBucket(judge.bucket);
  return catalogpb::OK;
}

// ---- Objects

KeyVersions CatalogWrites::VersionsOf(Judge& judge, std::string_view key) {
  return {records_, ledger_, judge.bucket, key, now_};
}

void CatalogWrites::Publish(Judge& judge, std::string_view key, catalogpb::ObjectRecord& record,
                            Reply* reply) {
  VersionsOf(judge, key).Publish(PresentOf(judge), record);
  if (auto expiry = ExpiryOf(records_, judge.bucket, key, record)) {
    *reply->mutable_expiry() = *std::move(expiry);
  }
  reply->mutable_object()->Swap(record.mutable_object());
}

catalogpb::Outcome CatalogWrites::Put(Judge& judge, Write& write, Reply* reply) {
  catalogpb::Put& put = *write.mutable_put();
  const uint64_t size = bodies_.SizeOf(put.body());
  Outcome outcome = judge.Put(write, size);
  if (outcome != catalogpb::OK) return outcome;
  if (judge.repeated != nullptr) {
    reply->set_offset(judge.repeated->offset());
    reply->mutable_object()->set_size(judge.repeated->end());
    return catalogpb::OK;
  }
  const uint64_t hash = put.has_record() ? Checksum(put.etag()) : 0;
  const bool appends = (put.has_append_at() || put.has_record()) && judge.exists;
  if (put.has_record()) reply->set_offset(judge.object.object().size());
  if (appends && size == 0) {
    // So an object's id and size always determine its ETag.
    reply->mutable_object()->Swap(judge.object.mutable_object());
    NoteRecord(judge, write, hash, *reply);
    return catalogpb::OK;
  }
  catalogpb::ObjectRecord record;
  if (appends) record = judge.object;
  outcome = bodies_.Fill(put.body(), record.mutable_list());
  if (outcome != catalogpb::OK) return outcome;
  if (appends) {
    if (put.has_record()) HashAfterRecord(record.object(), &put);
    judge.object.clear_list();  // it has moved to the new record
    record.clear_part_sizes();
    record.mutable_object()->set_appends(record.object().appends() + 1);
  } else {
    record.mutable_object()->set_id(records_.NewId());
    record.mutable_headers()->Swap(put.mutable_headers());
    record.mutable_tags()->Swap(put.mutable_tags());
  }
  if (!put.body().data().empty()) record.set_data(std::move(*put.mutable_body()->mutable_data()));
  MoveHashes(put, record.mutable_object());
  Publish(judge, write.key(), record, reply);
  NoteRecord(judge, write, hash, *reply);
  records_.SaveBucket(judge.bucket);
  return catalogpb::OK;
}

// In the entry of the append, so that no crash comes between the two.
void CatalogWrites::NoteRecord(Judge& judge, const Write& write, uint64_t hash,
                               const Reply& reply) {
  const catalogpb::Record& record = write.put().record();
  if (record.producer().empty()) return;
  const std::string key = catalog_keys::Producer(judge.bucket.id(), write.key(), record.producer());
  catalogpb::Producer& producer = judge.producer;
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

catalogpb::Outcome CatalogWrites::Delete(Judge& judge, const Write& write, Reply* reply) {
  const Outcome outcome = judge.Enter(write.bucket(), std::nullopt, Judge::Use::kWrite);
  if (outcome != catalogpb::OK) return outcome;
  const uint64_t objects = judge.bucket.objects();
  const bool versioned = judge.bucket.versioning() != catalogpb::UNVERSIONED;
  for (const catalogpb::Delete::Target& target : write.delete_objects().targets()) {
    catalogpb::Object version;
    reply->add_deleted(DeleteOne(judge, target, &version));
    if (versioned) reply->add_versions()->Swap(&version);
  }
  if (versioned || judge.bucket.objects() != objects) records_.SaveBucket(judge.bucket);
  return catalogpb::OK;
}

catalogpb::Outcome CatalogWrites::DeleteOne(Judge& judge, const catalogpb::Delete::Target& target,
                                            catalogpb::Object* version) {
  if (target.key().empty() || target.key().size() > kMaxKeyBytes) return catalogpb::MALFORMED;
  if (!IsGranted(judge.access_key, judge.bucket.name(), target.key())) {
    return catalogpb::ACCESS_DENIED;
  }
  if (judge.FindVersion(target.key(), VersionIn(target))) {
    const Outcome outcome = judge.Replace(target.conditions(), std::nullopt);
    if (outcome != catalogpb::OK) return outcome;
  } else if (target.has_version() || target.conditions().ByteSizeLong() > 0) {
    const bool hidden = !target.has_version() && judge.FindMarker(target.key());
    return hidden ? judge.Replace(target.conditions(), std::nullopt) : catalogpb::OK;
  }
  if (target.has_version()) {
    *version = judge.object.object();
    VersionsOf(judge, target.key()).Remove(judge.object);
  } else {
    *version = VersionsOf(judge, target.key()).Delete(PresentOf(judge));
  }
  return catalogpb::OK;
}

catalogpb::Outcome CatalogWrites::SetTags(Judge& judge, Write& write, Reply* reply) {
  const Outcome outcome = judge.Enter(write.bucket(), write.key(), Judge::Use::kWrite);
  if (outcome != catalogpb::OK) return outcome;
  catalogpb::SetTags& set = *write.mutable_set_tags();
  if (!judge.FindVersion(write.key(), VersionIn(set))) {
    return set.has_version() ? catalogpb::NO_SUCH_VERSION : catalogpb::NO_SUCH_OBJECT;
  }
  if (judge.object.object().delete_marker()) return catalogpb::IS_DELETE_MARKER;
  judge.object.mutable_tags()->Swap(set.mutable_tags());
  records_.Put(judge.object_key, judge.object);
  reply->mutable_object()->Swap(judge.object.mutable_object());
  return catalogpb::OK;
}

// Objects, tags and rules may all have changed since the page was read.
catalogpb::Outcome CatalogWrites::Expire(Judge& judge, const Write& write) {
  const Outcome outcome = judge.Enter(write.bucket(), "", Judge::Use::kWrite);
  if (outcome != catalogpb::OK) return outcome;
  const catalogpb::Expire& page = write.expire();
  const std::string pass_key = catalog_keys::ExpiryPass(judge.bucket.id());
  catalogpb::Expire pass;
  records_.Find(pass_key, &pass);
  if (!IsPassDue(judge.bucket, now_) || pass.from() != page.from()) return catalogpb::CHANGED;

  const Lifecycle rules(records_, judge.bucket, page.day());
  for (const catalogpb::Expire::Target& target : page.targets()) {
    const std::string& key = target.key();
    if (target.is_upload()) {
      if (judge.FindUpload(key, target.id()) && rules.Ends(judge.upload, now_)) {
        EndUpload(judge, /*completed=*/false);
      }
    } else if (records_.Find(catalog_keys::Version(judge.bucket.id(), key, target.id()),
                             &judge.object)) {
      if (rules.EndsVersion(judge.object, target.newer(), now_)) {
        VersionsOf(judge, key).Remove(judge.object);
      }
    } else if (judge.FindObject(key) && (rules.EndsObject(key, judge.object, now_) ||
                                         MUTATION("objects-expiry-not-judged-again"))) {
      VersionsOf(judge, key).Delete(&judge.object);
    }
  }
  pass.set_from(page.next());
  page.next().empty() ? records_.Delete(pass_key) : records_.Put(pass_key, pass);
  if (page.next().empty()) judge.bucket.set_expiry_due((now_ / page.day() + 1) * page.day());
  records_.SaveBucket(judge.bucket);
  return catalogpb::OK;
}

// ---- Uploads

catalogpb::Outcome CatalogWrites::CreateUpload(Judge& judge, Write& write, Reply* reply) {
  const Outcome outcome = judge.Enter(write.bucket(), write.key(), Judge::Use::kWrite);
  if (outcome != catalogpb::OK) return outcome;
  catalogpb::Upload& upload = judge.upload;
  upload.set_id(records_.NewId());
  upload.set_key(write.key());
  upload.set_created(now_);
  *upload.mutable_checksum() = write.create_upload().checksum();
  upload.mutable_headers()->Swap(write.mutable_create_upload()->mutable_headers());
  upload.mutable_tags()->Swap(write.mutable_create_upload()->mutable_tags());
  records_.Put(catalog_keys::Upload(judge.bucket.id(), write.key(), upload.id()), upload);
  reply->set_upload(upload.id());
  return catalogpb::OK;
}

catalogpb::Outcome CatalogWrites::PutPart(Judge& judge, Write& write, Reply* reply) {
  catalogpb::PutPart& put = *write.mutable_put_part();
  Outcome outcome = judge.PutPart(write, bodies_.SizeOf(put.body()));
  if (outcome != catalogpb::OK) return outcome;
  catalogpb::Part part;
  outcome = bodies_.Fill(put.body(), part.mutable_list());
  if (outcome != catalogpb::OK) return outcome;
  part.set_number(put.number());
  part.set_modified(now_);
  MoveHashes(put, &part);
  if (judge.part.list().count() > 0) ledger_.Drop(judge.part.list());
  records_.Put(catalog_keys::Part(judge.bucket.id(), put.upload(), put.number()), part);

  const uint64_t added = part.list().bytes();
  const uint64_t freed = judge.part.list().bytes();
  judge.upload.set_version(judge.upload.version() + 1);
  judge.upload.set_bytes(judge.upload.bytes() + added - freed);
  records_.Put(catalog_keys::Upload(judge.bucket.id(), write.key(), put.upload()), judge.upload);
  judge.bucket.set_upload_bytes(judge.bucket.upload_bytes() + added - freed);
  records_.SaveBucket(judge.bucket);
  reply->set_modified(now_);
  return catalogpb::OK;
}

void CatalogWrites::EndUpload(Judge& judge, bool completed) {
  const catalogpb::Upload& upload = judge.upload;
  records_.Delete(catalog_keys::Upload(judge.bucket.id(), upload.key(), upload.id()));
  judge.bucket.set_upload_bytes(judge.bucket.upload_bytes() - upload.bytes());
  DropPartsLater(records_, judge.bucket.id(), upload, completed);
}

catalogpb::Outcome CatalogWrites::Complete(Judge& judge, Write& write, Reply* reply) {
  catalogpb::Complete& complete = *write.mutable_complete();
  Outcome outcome = judge.Enter(write.bucket(), write.key(), Judge::Use::kWrite);
  if (outcome != catalogpb::OK) return outcome;
  const std::string completion_key = catalog_keys::Completion(judge.bucket.id(), complete.upload());
  catalogpb::Completion completion;
  if (!judge.FindUpload(write.key(), complete.upload())) {
    const bool repeated = records_.Find(completion_key, &completion) &&
                          completion.key() == write.key() &&
                          completion.digest() == complete.digest();
    if (!repeated) return catalogpb::NO_SUCH_UPLOAD;
    reply->mutable_object()->Swap(completion.mutable_object());
    return catalogpb::OK;
  }
  if (judge.upload.version() != complete.version()) return catalogpb::CHANGED;
  judge.FindObject(write.key());
  outcome = judge.Replace(complete.conditions(), std::nullopt);
  if (outcome != catalogpb::OK) return outcome;
  const uint64_t size = bodies_.SizeOf(complete.body());
  if (size == 0 && complete.body().has_draft()) return catalogpb::SESSION_ENDED;
  // The parts have passed the quota already.
  if (size != std::accumulate(complete.sizes().begin(), complete.sizes().end(), uint64_t{0}) ||
      size > std::min(judge.upload.bytes(), kMaxObjectBytes)) {
    return catalogpb::MALFORMED;
  }
  catalogpb::ObjectRecord record;
  outcome = bodies_.Fill(complete.body(), record.mutable_list());
  if (outcome != catalogpb::OK) return outcome;

  record.mutable_object()->set_id(records_.NewId());
  record.mutable_headers()->Swap(judge.upload.mutable_headers());
  if (complete.has_part_checksums()) {
    // They may be long, and few reads need them.
    records_.Put(catalog_keys::PartChecksums(judge.bucket.id(), record.object().id()),
                 complete.part_checksums());
  }
  record.mutable_tags()->Swap(judge.upload.mutable_tags());
  record.mutable_part_sizes()->Swap(complete.mutable_sizes());
  MoveHashes(complete, record.mutable_object());
  Publish(judge, write.key(), record, reply);
  EndUpload(judge, /*completed=*/size == judge.upload.bytes());
  records_.SaveBucket(judge.bucket);

  completion.set_key(write.key());
  completion.set_digest(complete.digest());
  *completion.mutable_object() = reply->object();
  records_.Put(completion_key, completion);
  ForgetCompletionLater(records_, judge.bucket.id(), complete.upload(), now_);
  return catalogpb::OK;
}

catalogpb::Outcome CatalogWrites::Abort(Judge& judge, const Write& write) {
  const Outcome outcome = judge.Enter(write.bucket(), write.key(), Judge::Use::kWrite);
  if (outcome != catalogpb::OK) return outcome;
  if (!judge.FindUpload(write.key(), write.abort_upload())) return catalogpb::NO_SUCH_UPLOAD;
  EndUpload(judge, /*completed=*/false);
  records_.SaveBucket(judge.bucket);
  return catalogpb::OK;
}

}  // namespace cairn::objects
