#include "src/objects/catalog/reads.h"

#include <algorithm>
#include <numeric>
#include <optional>
#include <utility>
#include <vector>

#include "src/objects/catalog/commands.h"
#include "src/objects/catalog/judge.h"
#include "src/objects/catalog/keys.h"
#include "src/objects/catalog/lists.h"
#include "src/objects/catalog/records.h"
#include "src/objects/ledger/ledger.h"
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

class CatalogRead {
 public:
  CatalogRead(mvcc::Store& store, const catalogpb::Read& read, bool waits,
              catalogpb::ReadReply* reply)
      : store_(store),
        read_(read),
        reply_(reply),
        records_(store, waits),
        judge_(records_, read.has_check() ? read.check().write().caller() : read.caller()) {}

  Result<Unfinished> Begin() {
    reply_->set_outcome(Answer());
    reply_->set_account(judge_.access_key.account());
    if (!records_.cold_key().empty()) {
      reply_->Clear();
      return Unfinished{nullptr, records_.cold_key()};
    }
    if (!records_.failure().ok()) return records_.failure();
    return Unfinished{std::move(listing_), {}};
  }

 private:
  using Outcome = catalogpb::Outcome;
  using Read = catalogpb::Read;

  Outcome Answer() {
    if (read_.has_get_slices()) return AddSlices(read_.get_slices());
    if (read_.has_check()) return Check(read_.check().write(), read_.check().size());
    if (const Outcome outcome = Admit(); outcome != catalogpb::OK) return outcome;
    switch (read_.op_case()) {
      case Read::kGetAccessKey:
        *reply_->add_access_keys() = judge_.access_key;
        return catalogpb::OK;
      case Read::kListAccessKeys:
        return List(ListAccessKeys(store_, reply_));
      case Read::kListBuckets:
        return List(ListBuckets(store_, judge_.access_key, reply_));
      case Read::kGetBucket:
        reply_->add_buckets()->Swap(&judge_.bucket);
        return catalogpb::OK;
      case Read::kGet:
        return Get(read_.get());
      case Read::kListObjects:
        return List(ListObjects(store_, judge_.bucket.id(), read_.list_objects(), reply_));
      case Read::kListUploads:
        return List(ListUploads(store_, judge_.bucket.id(), read_.list_uploads(), reply_));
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
    if (read_.has_get_access_key() || read_.has_list_buckets()) return judge_.Identify();
    GrantScope scope = read_.key();
    if (read_.has_get_bucket()) scope.reset();
    if (read_.has_list_objects()) scope = read_.list_objects().prefix();
    if (read_.has_list_uploads()) scope = read_.list_uploads().prefix();
    return judge_.Enter(read_.bucket(), scope, Judge::Use::kRead);
  }

  Outcome List(BegunList begun) {
    records_.Fail(begun.status());
    if (begun.ok()) listing_ = *std::move(begun);
    return catalogpb::OK;
  }

  Outcome Get(const catalogpb::Get& get) {
    if (!judge_.FindObject(read_.key())) return catalogpb::NO_SUCH_OBJECT;
    catalogpb::ObjectRecord& record = judge_.object;
    const std::optional<ListRange> wanted = WantedBytes(get, record);
    reply_->set_allocated_object(record.release_object());
    reply_->mutable_headers()->Swap(record.mutable_headers());
    if (!wanted) return get.part() != 0 ? catalogpb::NO_SUCH_PART : catalogpb::INVALID_RANGE;
    reply_->set_offset(wanted->offset);
    reply_->set_length(wanted->length);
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

  Outcome AddSlices(const catalogpb::Range& range) {
    const Result<std::vector<Slice>> slices =
        ReadSlices(store_, range.list(), {range.offset(), range.length()}, kSlicesAtOnce);
    if (slices.ok()) {
      for (const Slice& slice : *slices) SetSlice(slice, reply_->add_slices());
      return catalogpb::OK;
    }
    if (slices.status().code() == StatusCode::kNotFound) return catalogpb::CHANGED;
    if (slices.status().code() != StatusCode::kOutOfRange) records_.Fail(slices.status());
    return catalogpb::MALFORMED;
  }

  Outcome Parts(const catalogpb::ListParts& list) {
    const uint64_t bucket = judge_.bucket.id();
    if (judge_.FindUpload(read_.key(), list.upload())) {
      reply_->mutable_upload()->Swap(&judge_.upload);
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
    if (write.has_create_bucket()) return judge_.CreateBucket(write.bucket());
    if (!write.has_put() && !write.has_put_part()) {
      const GrantScope scope = write.key().empty() ? GrantScope() : GrantScope(write.key());
      return judge_.Enter(write.bucket(), scope, Judge::Use::kWrite);
    }
    if (!IsWellFormed(write)) return catalogpb::MALFORMED;
    const Outcome outcome = write.has_put() ? judge_.Put(write, size) : judge_.PutPart(write, size);
    if (judge_.exists) reply_->set_allocated_object(judge_.object.release_object());
    if (judge_.upload.id() != 0) reply_->mutable_upload()->Swap(&judge_.upload);
    return outcome;
  }

  mvcc::Store& store_;
  const Read& read_;
  catalogpb::ReadReply* const reply_;
  CatalogRecords records_;
  Judge judge_;
  std::unique_ptr<Listing> listing_;
};

}  // namespace

bool IsList(const catalogpb::Read& read) {
  return read.has_list_objects() || read.has_list_uploads() || read.has_list_parts() ||
         read.has_list_buckets() || read.has_list_access_keys();
}

Result<Unfinished> BeginRead(mvcc::Store& store, const catalogpb::Read& read, bool waits,
                             catalogpb::ReadReply* reply) {
  return CatalogRead(store, read, waits, reply).Begin();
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
