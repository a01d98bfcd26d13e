#include "src/objects/catalog/reads.h"

#include <algorithm>
#include <numeric>
#include <optional>
#include <utility>
#include <vector>

#include "src/objects/catalog/commands.h"
#include "src/objects/catalog/keys.h"
#include "src/objects/catalog/lifecycle.h"
#include "src/objects/catalog/limits.h"
#include "src/objects/catalog/lists.h"
#include "src/objects/catalog/preconditions.h"
#include "src/objects/catalog/records.h"
#include "src/objects/catalog/temporary_keys.h"
#include "src/objects/catalog/versions.h"
#include "src/objects/ledger/ledger.h"
#include "src/objects/ledger/losses.h"
#include "src/objects/ledger/slices.h"

namespace cairn::objects {
namespace {

// Nothing: the object has no such part, or no byte in the range.
std::optional<ListRange> WantedBytes(const catalogpb::Get& get,
                                     const catalogpb::ObjectRecord& record) {
  const uint64_t size = record.object().size();
  const auto& parts = record.part_sizes();
  if (get.part() > std::max(record.object().parts(), 1u)) return std::nullopt;
  if (get.part() != 0 && !parts.empty()) {
    const auto part = parts.begin() + (get.part() - 1);
    return ListRange{std::accumulate(parts.begin(), part, uint64_t{0}), *part};
  }
  if (get.part() != 0 || (!get.has_first() && !get.has_last())) return ListRange{0, size};
  const uint64_t begin = get.has_first() ? get.first() : size - std::min(get.last(), size);
  const uint64_t end =
      get.has_first() && get.has_last() && get.last() < size ? get.last() + 1 : size;
  if (begin >= end) return std::nullopt;
  return ListRange{begin, end - begin};
}

// From about this size on, older rclones empty their own file before they ask for the first byte.
// So such an object must never look changed to them.
constexpr uint64_t kFetchedInPlaceBytes = 250'000'000;

// A lost object stays in lists, or a mirror would delete its own copy. But it matches no file, and
// is older than all. So copy tools send it again, and fail to fetch it.
Result<bool> MarkSomeLost(mvcc::Store& store, uint64_t bucket, int* next,
                          catalogpb::ReadReply* reply) {
  constexpr size_t kWorkOfAStep = 128, kEtagDigits = 32;
  CatalogRecords records(store, /*waits=*/true);
  Losses losses(store);
  for (size_t work = 0; work < kWorkOfAStep && *next < reply->objects_size(); ++work) {
    catalogpb::Listed& listed = *reply->mutable_objects((*next)++);
    catalogpb::Object& object = *listed.mutable_object();
    const std::string key = object.superseded() == 0
                                ? catalog_keys::Object(bucket, listed.key())
                                : catalog_keys::Version(bucket, listed.key(), object.id());
    catalogpb::ObjectRecord record;
    if (!records.Find(key, &record) || record.object().id() != object.id()) continue;
    work += record.list().count();
    const Result<Loss> loss = losses.Of(record.list(), {0, record.list().bytes()});
    if (!loss.ok()) return loss.status();
    if (loss->lost_bytes == 0) continue;
    if (object.size() >= kFetchedInPlaceBytes) return BytesAreLost();
    object.set_etag(std::string(kEtagDigits, '0'));
    object.set_modified(0);
  }
  if (!records.failure().ok()) return records.failure();
  return *next < reply->objects_size();
}

class CatalogRead {
 public:
  CatalogRead(mvcc::Store& store, const catalogpb::Read& read, bool waits,
              catalogpb::ReadReply* reply)
      : store_(store),
        read_(read),
        reply_(reply),
        records_(store, waits),
        preconditions_(records_, read.has_check() ? read.check().write().caller() : read.caller()) {
  }

  Result<Unfinished> Begin(const auth::Directory* directory, int64_t now) {
    records_.now = now;
    records_.directory = directory;
    preconditions_.request_lock.lock = nullptr;
    reply_->set_outcome(Answer());
    const catalogpb::Bucket& entered = preconditions_.bucket;
    reply_->set_account(entered.id() != 0 ? entered.account()
                                          : preconditions_.access_key.account());
    if (!records_.cold_key().empty()) {
      reply_->Clear();
      return Unfinished{nullptr, records_.cold_key()};
    }
    if (!records_.failure().ok()) return records_.failure();
    const bool lists_objects = read_.has_list_objects() || read_.has_list_versions();
    if (listing_ != nullptr && lists_objects && MayHaveLosses(store_)) {
      listing_->Then(
          [&store = store_, bucket = preconditions_.bucket.id(), next = 0,
           reply = reply_]() mutable { return MarkSomeLost(store, bucket, &next, reply); });
    }
    // As at MinIO, a key that sees no bucket needs an action of its own for the empty list.
    if (listing_ != nullptr && read_.has_list_buckets() &&
        !preconditions_.OwnPoliciesAllow(Action::ListBucket, "", "", {}, kListAllBuckets)) {
      listing_->Then([reply = reply_]() -> Result<bool> {
        if (reply->buckets().empty()) reply->set_outcome(catalogpb::ACCESS_DENIED);
        return false;
      });
    }
    return Unfinished{std::move(listing_), {}};
  }

 private:
  using Outcome = catalogpb::Outcome;
  using Read = catalogpb::Read;

  Outcome Answer() {
    if (read_.has_get_slices()) return AddSlices(read_.get_slices());
    if (read_.has_check()) return Check(read_.check().write(), read_.check().size());
    if (read_.has_events())
      return AnswerEventQuery(store_, records_, preconditions_, read_, reply_);
    if (read_.has_get_cors()) {
      const bool found = records_.FindBucket(read_.bucket(), &preconditions_.bucket);
      return found ? GetSetting(catalogpb::Setting::CORS) : catalogpb::OK;
    }
    if (const Outcome outcome = Admit(); outcome != catalogpb::OK) return outcome;
    switch (read_.op_case()) {
      case Read::kGetAccessKey:
        *reply_->add_access_keys() = preconditions_.access_key;
        return catalogpb::OK;
      case Read::kAssumeRole:
        return IssueTemporaryKey(records_, read_, reply_);
      case Read::kListAccessKeys:
        return List(ListAccessKeys(store_, reply_));
      case Read::kListBuckets:
        return List(ListBuckets(store_, read_.caller(), preconditions_.access_key,
                                records_.directory, reply_));
      case Read::kGetBucket:
        *reply_->add_buckets() = preconditions_.bucket;
        return catalogpb::OK;
      case Read::kMay:
        return catalogpb::OK;
      case Read::kGetPolicy:
        return GetPolicy();
      case Read::kGet:
        return Get(read_.get());
      case Read::kListObjects:
        return List(ListObjects(store_, preconditions_.bucket.id(), read_.list_objects(), reply_));
      case Read::kListVersions:
        return Versions(read_.list_versions());
      case Read::kGetSetting:
        return GetSetting(read_.get_setting());
      case Read::kFindExpired:
        return Expired(read_.find_expired());
      case Read::kListUploads:
        return List(ListUploads(store_, preconditions_.bucket.id(), read_.list_uploads(), reply_));
      case Read::kListParts:
        return Parts(read_.list_parts());
      default:
        return catalogpb::MALFORMED;
    }
  }

  Outcome Admit() {
    if (read_.has_list_access_keys()) {
      return read_.caller().is_operator() ? catalogpb::OK : catalogpb::ACCESS_DENIED;
    }
    if (read_.has_get_access_key() || read_.has_assume_role() || read_.has_list_buckets())
      return preconditions_.Identify();
    GrantScope scope = read_.key();
    if (read_.has_find_expired() && !read_.caller().is_operator()) return catalogpb::ACCESS_DENIED;
    if ((read_.has_get_bucket() && !IsChange(read_.action())) || read_.has_get_setting())
      scope.reset();
    if (read_.has_list_versions()) scope = read_.list_versions().prefix();
    if (read_.has_list_objects()) scope = read_.list_objects().prefix();
    if (read_.has_list_uploads()) scope = read_.list_uploads().prefix();
    if (read_.has_may()) preconditions_.request_tags = nullptr;
    if (read_.has_may() && read_.key().empty()) scope.reset();
    const auto version = VersionIn(read_.has_may() ? read_.may() : read_.get());
    const Outcome outcome = preconditions_.Enter(read_.bucket(), scope, ActionOfRead(), version);
    if (!read_.has_get() || !preconditions_.bucket.has_policy() ||
        outcome != catalogpb::ACCESS_DENIED)
      return outcome;
    // The right to list is enough to learn that a key is missing.
    const bool missing =
        !version &&
        preconditions_.Enter(read_.bucket(), scope, Action::ListBucket) == catalogpb::OK &&
        !preconditions_.FindObject(read_.key());
    return missing ? catalogpb::NO_SUCH_OBJECT : outcome;
  }

  Action::Name ActionOfRead() const {
    if (read_.has_get_setting()) return ActionOfSetting(read_.get_setting(), false);
    if (read_.action() != Action::Unnamed) return read_.action();
    if (read_.has_get()) return Action::GetObject;
    if (read_.has_get_policy()) return Action::GetBucketPolicy;
    if (read_.has_list_parts()) return Action::ListMultipartUploadParts;
    if (read_.has_list_uploads()) return Action::ListBucketMultipartUploads;
    return read_.has_list_versions() ? Action::ListBucketVersions : Action::ListBucket;
  }

  Outcome GetPolicy() {
    catalogpb::Policy policy;
    records_.Find(catalog_keys::Policy(preconditions_.bucket.id()), &policy);
    reply_->set_policy(policy.text());
    return catalogpb::OK;
  }

  Outcome List(BegunList begun) {
    records_.Note(begun.status());
    if (begun.ok()) listing_ = *std::move(begun);
    return catalogpb::OK;
  }

  bool IsVersioned() {
    reply_->set_versioned(preconditions_.bucket.versioning() != catalogpb::UNVERSIONED);
    return reply_->versioned();
  }

  Outcome GetSetting(catalogpb::Setting::Kind kind) {
    records_.Find(catalog_keys::Setting(preconditions_.bucket.id(), kind),
                  reply_->mutable_setting());
    return catalogpb::OK;
  }

  Outcome Versions(const catalogpb::List& list) {
    const uint64_t bucket = preconditions_.bucket.id();
    if (!IsVersioned()) return List(ListObjects(store_, bucket, list, reply_));
    uint64_t after_id = list.after_version();
    // If the version null or an imported one is gone, its place is unknown.
    // Repeating versions is better than a gap.
    if (list.has_after_version() && (after_id == 0 || after_id >= kImportedBit)) {
      after_id = preconditions_.FindVersion(list.after(), after_id)
                     ? preconditions_.object.object().id()
                     : UINT64_MAX;
    }
    return List(ListVersions(store_, bucket, list, after_id, reply_));
  }

  Outcome Expired(const catalogpb::FindExpired& find) {
    if (find.day() <= 0 || find.day() > kDayMillis) return catalogpb::MALFORMED;
    if (!IsPassDue(preconditions_.bucket, find.time())) return catalogpb::CHANGED;
    if (find.time() < preconditions_.bucket.quiet_until()) {
      reply_->mutable_expired()->set_day(find.day());
      reply_->mutable_expired()->set_quiet_until(preconditions_.bucket.quiet_until());
      return catalogpb::OK;
    }
    return List(
        ListExpired(store_, records_, preconditions_.bucket, find, reply_->mutable_expired()));
  }

  Outcome NotFound(const catalogpb::Get& get) {
    // Programs from MinIO expect 404, even if their key's policy allows no lists.
    preconditions_.access_key.clear_own_policies();
    if (!preconditions_.May(Action::ListBucket, read_.key())) return catalogpb::ACCESS_DENIED;
    if (get.has_version()) return catalogpb::NO_SUCH_VERSION;
    if (preconditions_.FindMarker(read_.key()))
      reply_->set_allocated_marker(preconditions_.object.release_object());
    return catalogpb::NO_SUCH_OBJECT;
  }

  void AddPartChecksums(const catalogpb::Get& get, uint64_t object) {
    catalogpb::PartChecksums all;
    if (get.part() == 0 && !get.part_sizes()) return;
    if (!records_.Find(catalog_keys::PartChecksums(preconditions_.bucket.id(), object), &all))
      return;
    const int part = static_cast<int>(get.part());
    if (part == 0) return reply_->mutable_part_checksums()->Swap(&all);
    if (part <= all.values_size())
      reply_->mutable_part_checksums()->add_values(all.values(part - 1));
  }

  // Only GetObjectAttributes asks for the sizes of parts.
  bool MayGetAttributes(const catalogpb::Get& get) {
    return !get.part_sizes() || preconditions_.OwnPoliciesAllow(
                                    Action::GetObject, read_.bucket(), read_.key(), VersionIn(get),
                                    get.has_version() ? kGetVersionAttributes : kGetAttributes);
  }

  Outcome Get(const catalogpb::Get& get) {
    if (!MayGetAttributes(get)) return catalogpb::ACCESS_DENIED;
    IsVersioned();
    reply_->set_object_lock(preconditions_.bucket.has_lock());
    if (!preconditions_.FindVersion(read_.key(), VersionIn(get))) return NotFound(get);
    catalogpb::ObjectRecord& record = preconditions_.object;
    if (record.object().delete_marker()) {
      reply_->set_allocated_marker(record.release_object());
      return catalogpb::IS_DELETE_MARKER;
    }
    if (auto expiry = ExpiryOf(records_, preconditions_.bucket, read_.key(), record)) {
      *reply_->mutable_expiry() = *std::move(expiry);
    }
    const std::optional<ListRange> wanted = WantedBytes(get, record);
    if (wanted && record.object().parts() > 0) AddPartChecksums(get, record.object().id());
    if (get.part_sizes()) reply_->mutable_part_sizes()->Swap(record.mutable_part_sizes());
    if (!record.tags().empty() &&
        preconditions_.May(Action::GetObjectTagging, read_.key(), VersionIn(get))) {
      reply_->mutable_tags()->Swap(record.mutable_tags());
    }
    if (record.object().has_lock()) {
      catalogpb::Lock& lock = *record.mutable_object()->mutable_lock();
      if (!preconditions_.May(Action::GetObjectRetention, read_.key(), VersionIn(get)))
        lock.clear_mode();
      if (!preconditions_.May(Action::GetObjectLegalHold, read_.key(), VersionIn(get)))
        lock.clear_legal_hold();
    }
    reply_->set_allocated_object(record.release_object());
    reply_->mutable_headers()->Swap(record.mutable_headers());
    if (!wanted) return get.part() != 0 ? catalogpb::NO_SUCH_PART : catalogpb::INVALID_RANGE;
    reply_->set_offset(wanted->offset);
    reply_->set_length(wanted->length);
    if (record.list().count() > 0 && MayHaveLosses(store_))
      records_.Note(CheckBytes(record, *wanted, get.head()));
    if (get.head()) return catalogpb::OK;

    const uint64_t data_bytes = record.data().size();
    if (wanted->offset < data_bytes) {
      reply_->set_data(record.data().substr(wanted->offset, wanted->length));
    }
    if (reply_->data().size() == wanted->length) return catalogpb::OK;
    catalogpb::Range& range = *reply_->mutable_range();
    range.set_allocated_list(record.release_list());
    range.set_offset(std::max(wanted->offset, data_bytes) - data_bytes);
    range.set_length(wanted->length - reply_->data().size());
    return AddSlices(range);
  }

  // A download fails before its first byte, so that its client overwrites no good file. It waits
  // for disks that are away.
  Status CheckBytes(const catalogpb::ObjectRecord& record, ListRange wanted, bool head) {
    const uint64_t inlined = record.data().size();
    const uint64_t begin = std::max(wanted.offset, inlined);
    const uint64_t end = std::max(wanted.offset + wanted.length, inlined);
    const Result<Loss> loss = Losses(store_).Of(record.list(), {begin - inlined, end - begin});
    if (!loss.ok()) return loss.status();
    if (loss->lost_bytes > 0) return BytesAreLost();
    // A mirror downloads what has no HEAD, and that must not break off in the middle.
    const uint64_t size = inlined + record.list().bytes();
    if (!head || loss->away_bytes < size || size >= kFetchedInPlaceBytes) return OkStatus();
    return {StatusCode::kUnavailable, "the disks of this object are away; see `cairn status`"};
  }

  Outcome AddSlices(const catalogpb::Range& range) {
    const Result<std::vector<Slice>> slices =
        ReadSlices(store_, range.list(), {range.offset(), range.length()}, kSlicesAtOnce);
    if (slices.ok()) {
      for (const Slice& slice : *slices) SetSlice(slice, reply_->add_slices());
      return catalogpb::OK;
    }
    if (slices.status().code() == StatusCode::kNotFound) return catalogpb::CHANGED;
    if (slices.status().code() != StatusCode::kOutOfRange) records_.Note(slices.status());
    return catalogpb::MALFORMED;
  }

  Outcome Parts(const catalogpb::ListParts& list) {
    const uint64_t bucket = preconditions_.bucket.id();
    if (preconditions_.FindUpload(read_.key(), list.upload())) {
      reply_->mutable_upload()->Swap(&preconditions_.upload);
      return List(ListParts(store_, bucket, list, reply_));
    }
    catalogpb::Completion completion;
    if (records_.Find(catalog_keys::Completion(bucket, list.upload()), &completion) &&
        completion.key() == read_.key()) {
      reply_->mutable_completion()->Swap(&completion);
    }
    return catalogpb::NO_SUCH_UPLOAD;
  }

  Outcome Check(const catalogpb::Write& write, uint64_t size) {
    if (write.has_create_bucket()) return preconditions_.CreateBucket(write.bucket());
    if (!write.has_put() && !write.has_put_part()) {
      const GrantScope scope = write.key().empty() ? GrantScope() : GrantScope(write.key());
      return preconditions_.Enter(write.bucket(), scope, Action::PutObject);
    }
    if (!IsWellFormed(write)) return catalogpb::MALFORMED;
    const Outcome outcome =
        write.has_put() ? preconditions_.Put(write, size) : preconditions_.PutPart(write, size);
    if (preconditions_.exists) reply_->set_allocated_object(preconditions_.object.release_object());
    if (preconditions_.upload.id() != 0) reply_->mutable_upload()->Swap(&preconditions_.upload);
    return outcome;
  }

  mvcc::Store& store_;
  const Read& read_;
  catalogpb::ReadReply* const reply_;
  CatalogRecords records_;
  Preconditions preconditions_;
  std::unique_ptr<Listing> listing_;
};

}  // namespace

bool IsList(const catalogpb::Read& read) {
  return read.has_list_objects() || read.has_list_uploads() || read.has_list_parts() ||
         read.has_list_buckets() || read.has_list_access_keys() || read.has_list_versions() ||
         read.has_find_expired();
}

Result<Unfinished> BeginRead(mvcc::Store& store, const catalogpb::Read& read, bool waits,
                             catalogpb::ReadReply* reply, const auth::Directory* directory,
                             int64_t now) {
  return CatalogRead(store, read, waits, reply).Begin(directory, now);
}

Result<catalogpb::ReadReply> ReadAtOnce(mvcc::Store& store, const catalogpb::Read& read) {
  catalogpb::ReadReply reply;
  const Result<Unfinished> rest = BeginRead(store, read, /*waits=*/true, &reply);
  if (!rest.ok()) return rest.status();
  for (bool more = rest->listing != nullptr; more;) {
    const Result<bool> stepped = rest->listing->Step();
    if (!stepped.ok()) return stepped.status();
    more = *stepped;
  }
  return reply;
}

}  // namespace cairn::objects
