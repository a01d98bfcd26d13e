#include "src/objects/catalog/writes.h"

#include <algorithm>
#include <numeric>
#include <string>
#include <utility>

#include "src/objects/catalog/chores.h"
#include "src/objects/catalog/commands.h"
#include "src/objects/catalog/keys.h"
#include "src/objects/catalog/limits.h"

namespace cairn::objects {
namespace {

// Access keys may always be added, because deleting needs one.
bool AddsData(const catalogpb::Write& write) {
  return BodyOf(write) != nullptr || write.has_create_upload() || write.has_stage();
}

bool IsForOperator(const catalogpb::Write& write) {
  return write.has_add_access_key() || write.has_remove_access_key() || write.has_set_quota();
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
  if (judge.bucket.objects() > 0) return catalogpb::BUCKET_NOT_EMPTY;
  records_.DeleteBucket(write.bucket());
  records_.state().set_buckets(records_.state().buckets() - 1);
  catalogpb::Chore chore;
  chore.set_bucket(judge.bucket.id());
  chore.set_drop_uploads(true);
  records_.AddChore(catalog_keys::Queue::kNow, chore);
  return catalogpb::OK;
}

// ---- Objects

// The present object gives up its bytes. Its record is deleted or replaced next.
void CatalogWrites::Retire(Judge& judge) {
  if (!judge.exists) return;
  if (judge.object.list().count() > 0) ledger_.Drop(judge.object.list());
  judge.bucket.set_objects(judge.bucket.objects() - 1);
  judge.bucket.set_bytes(judge.bucket.bytes() - judge.object.object().size());
}

void CatalogWrites::Publish(Judge& judge, catalogpb::ObjectRecord& record, Reply* reply) {
  catalogpb::Object& object = *record.mutable_object();
  object.set_size(record.data().size() + record.list().bytes());
  object.set_modified(now_);
  object.set_parts(static_cast<uint32_t>(record.part_sizes_size()));
  records_.Put(judge.object_key, record);
  judge.bucket.set_objects(judge.bucket.objects() + 1);
  judge.bucket.set_bytes(judge.bucket.bytes() + object.size());
  reply->mutable_object()->Swap(&object);
}

catalogpb::Outcome CatalogWrites::Put(Judge& judge, Write& write, Reply* reply) {
  catalogpb::Put& put = *write.mutable_put();
  const uint64_t size = bodies_.SizeOf(put.body());
  Outcome outcome = judge.Put(write, size);
  if (outcome != catalogpb::OK) return outcome;
  const bool appends = put.has_append_at() && judge.exists;
  if (appends && size == 0) {
    // So an object's id and size always determine its ETag.
    reply->mutable_object()->Swap(judge.object.mutable_object());
    return catalogpb::OK;
  }
  catalogpb::ObjectRecord record;
  if (appends) record = judge.object;
  outcome = bodies_.Fill(put.body(), record.mutable_list());
  if (outcome != catalogpb::OK) return outcome;
  if (appends) {
    judge.object.clear_list();  // it has moved to the new record
    record.clear_part_sizes();
    record.mutable_object()->set_appends(record.object().appends() + 1);
  } else {
    record.mutable_object()->set_id(records_.NewId());
    record.mutable_headers()->Swap(put.mutable_headers());
  }
  if (!put.body().data().empty()) record.set_data(std::move(*put.mutable_body()->mutable_data()));
  MoveHashes(put, record.mutable_object());
  Retire(judge);
  Publish(judge, record, reply);
  records_.SaveBucket(judge.bucket);
  return catalogpb::OK;
}

catalogpb::Outcome CatalogWrites::Delete(Judge& judge, const Write& write, Reply* reply) {
  const Outcome outcome = judge.Enter(write.bucket(), std::nullopt, Judge::Use::kWrite);
  if (outcome != catalogpb::OK) return outcome;
  const uint64_t objects = judge.bucket.objects();
  for (const catalogpb::Delete::Target& target : write.delete_objects().targets()) {
    reply->add_deleted(DeleteOne(judge, target));
  }
  if (judge.bucket.objects() != objects) records_.SaveBucket(judge.bucket);
  return catalogpb::OK;
}

catalogpb::Outcome CatalogWrites::DeleteOne(Judge& judge, const catalogpb::Delete::Target& target) {
  if (!IsGranted(judge.access_key, judge.bucket.name(), target.key())) {
    return catalogpb::ACCESS_DENIED;
  }
  if (!judge.FindObject(target.key())) return catalogpb::OK;
  const Outcome outcome = judge.Replace(target.conditions(), std::nullopt);
  if (outcome != catalogpb::OK) return outcome;
  Retire(judge);
  records_.Delete(judge.object_key);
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
  record.mutable_part_sizes()->Swap(complete.mutable_sizes());
  MoveHashes(complete, record.mutable_object());
  Retire(judge);
  Publish(judge, record, reply);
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
