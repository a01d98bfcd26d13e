#include "src/services/etcd/backup/bucket_records.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "src/base/prefetch.h"
#include "src/store/lease/lessor.h"
#include "src/store/mvcc/codec.h"
#include "src/store/mvcc/reader.h"

namespace cairn::etcd::backup {
namespace {

using mvcc::Family;
using mvcc::SortedFiles;

// The memory for the values of a batch. A larger batch reads more of what lies together at a time.
constexpr size_t kBatchBytes = 32 << 20;
// A search in the files costs about as much as this many steps of a cursor.
constexpr uint64_t kMostSteps = 8;
constexpr size_t kPrefetchAhead = 4;

Status Damaged(std::string_view what) {
  return {StatusCode::kDataLoss, "store: " + std::string(what) + " cannot be decoded"};
}

Status NotAsListed() {
  return {StatusCode::kInternal, "backup: the store's files do not have a version as listed"};
}

Status Stopped() { return {StatusCode::kCancelled, "the backup is no longer wanted"}; }

class Listed final : public BucketRecords {
 public:
  explicit Listed(std::vector<Record> records) : records_(std::move(records)) {
    std::ranges::sort(records_, std::less(), &Record::key);
  }
  Result<bool> Next() override { return next_++ < records_.size(); }
  std::string_view key() const override { return records_[next_ - 1].key; }
  std::string_view value() const override { return records_[next_ - 1].value; }

 private:
  std::vector<Record> records_;
  size_t next_ = 0;
};

class Leases final : public BucketRecords {
 public:
  explicit Leases(SortedFiles& files) : cursor_(files.NewCursor(Family::kSystem)) {}
  Result<bool> Next() override {
    if (begun_) {
      cursor_->Next();
    } else {
      cursor_->Seek(mvcc::kOwnedRecordPrefix + std::string(lease::kLeasePrefix));
      begun_ = true;
    }
    if (!cursor_->Valid()) {
      if (Status s = cursor_->status(); !s.ok()) return s;
      return false;
    }
    const std::string_view key = cursor_->key();
    if (key[0] != mvcc::kOwnedRecordPrefix || !key.substr(1).starts_with(lease::kLeasePrefix)) {
      return false;
    }
    const auto lease = lease::DecodeLeaseRecord(key.substr(1), cursor_->value());
    if (!lease) return Damaged("a lease");
    record_ = Encode(Lease{lease->id, lease->lease.ttl, lease->lease.remaining});
    return true;
  }
  std::string_view key() const override { return record_.key; }
  std::string_view value() const override { return record_.value; }

 private:
  const std::unique_ptr<SortedFiles::Cursor> cursor_;
  bool begun_ = false;
  Record record_;
};

mvcc::Change ChangeOf(std::string_view key, mvcc::Revision revision, const mvcc::VersionMeta& meta,
                      std::string_view value) {
  return {mvcc::ToKeyValue(key, revision, meta, value), !meta.live(), revision};
}

class Versions final : public BucketRecords {
 public:
  Versions(const RevisionOrder& versions, SortedFiles& files, const std::atomic<bool>& stop)
      : cursor_(versions), files_(files), stop_(stop) {}

  Result<bool> Next() override {
    if (++at_ >= batch_.size()) {
      if (Status s = ReadBatch(); !s.ok()) return s;
      at_ = 0;
      if (batch_.empty()) return false;
    }
    key_ = EncodeRevision(batch_[at_].revision, batch_[at_].deleted);
    return true;
  }
  std::string_view key() const override { return key_; }
  std::string_view value() const override {
    return std::string_view(bytes_).substr(batch_[at_].at, batch_[at_].value_bytes);
  }

 private:
  // Its place in `bytes_` first holds the key, and then the value of the record, which is longer.
  struct Item {
    mvcc::Revision revision;
    size_t at = 0, key_bytes = 0, value_bytes = 0;
    bool deleted = false;
  };
  using Places = std::vector<std::pair<uint64_t, size_t>>;  // in the files, and in the batch

  Status ReadBatch() {
    batch_.clear();
    bytes_.clear();
    bytes_.reserve(kBatchBytes +
                   kBatchBytes / 4);  // the system provides only the pages that are used
    places_.clear();
    while (bytes_.size() + batch_.size() * (sizeof(Item) + sizeof(places_[0])) < kBatchBytes) {
      const Result<bool> more = cursor_.Next();
      if (!more.ok()) return more.status();
      if (!*more) break;
      const ListedVersion& listed = cursor_.version();
      if (listed.value_bytes < listed.key.size()) return NotAsListed();
      places_.emplace_back(listed.place, batch_.size());
      batch_.push_back(
          {listed.revision, bytes_.size(), listed.key.size(), listed.value_bytes, listed.deleted});
      bytes_.append(listed.key).append(listed.value_bytes - listed.key.size(), '\0');
    }
    return batch_.empty() ? OkStatus() : ReadValues();
  }

  // In the order of the files. Beyond the end it is the last one.
  const Item& ItemAt(size_t i) const {
    return batch_[places_[std::min(i, places_.size() - 1)].second];
  }

  Status ReadValues() {
    std::ranges::sort(places_, {}, &Places::value_type::first);
    // If the versions lie close together, one walk over all is cheaper than a search for each.
    const bool dense = places_.back().first - places_.front().first < kMostSteps * places_.size();
    const auto walk =
        dense ? files_.NewCursor(Family::kVersions, SortedFiles::Reach::kStepwise) : nullptr;
    for (size_t i = 0; i < places_.size(); ++i) {
      if (stop_) return Stopped();
      // The order of the files leads all over the batch.
      PrefetchLine(&ItemAt(i + 2 * kPrefetchAhead));
      PrefetchLine(&bytes_[ItemAt(i + kPrefetchAhead).at]);
      const Item& item = ItemAt(i);
      const std::string_view key = std::string_view(bytes_).substr(item.at, item.key_bytes);
      mvcc::EncodeVersionKey(key, item.revision, &encoded_key_);
      if (dense && i == 0) walk->Seek(encoded_key_);
      const Result<std::string_view> encoded = dense ? WalkTo(*walk) : Search();
      if (!encoded.ok()) return encoded.status();
      std::string_view value;
      const auto meta = mvcc::DecodeVersion(*encoded, &value);
      if (!meta) return Damaged("a version");
      EncodeChange(ChangeOf(key, item.revision, *meta, value), &record_);
      if (record_.value.size() != item.value_bytes || meta->live() == item.deleted)
        return NotAsListed();
      record_.value.copy(bytes_.data() + item.at, item.value_bytes);
    }
    return OkStatus();
  }

  // Both find the version at `encoded_key_`.
  Result<std::string_view> WalkTo(SortedFiles::Cursor& walk) const {
    while (walk.Valid() && walk.key() < encoded_key_) walk.Next();
    if (walk.Valid() && walk.key() == encoded_key_ && !walk.deleted() && walk.Load())
      return walk.value();
    return walk.status().ok() ? NotAsListed() : walk.status();
  }
  Result<std::string_view> Search() {
    const Result<bool> found = files_.Get(Family::kVersions, encoded_key_, &encoded_);
    if (!found.ok()) return found.status();
    if (!*found) return NotAsListed();
    return std::string_view(encoded_);
  }

  RevisionOrder::Cursor cursor_;
  SortedFiles& files_;
  const std::atomic<bool>& stop_;
  std::vector<Item> batch_;
  std::string bytes_;
  Places places_;
  size_t at_ = 0;
  std::string key_, encoded_key_, encoded_;
  Record record_;
};

class Sizes final : public BucketRecords {
 public:
  explicit Sizes(const RevisionOrder& versions) : cursor_(versions) {}
  Result<bool> Next() override {
    const Result<bool> more = cursor_.Next();
    if (!more.ok() || !*more) return more;
    const ListedVersion& version = cursor_.version();
    key_ = EncodeRevision(version.revision, version.deleted);
    if (any_bytes_.size() < version.value_bytes) any_bytes_.resize(version.value_bytes);
    return true;
  }
  std::string_view key() const override { return key_; }
  std::string_view value() const override {
    return std::string_view(any_bytes_).substr(0, cursor_.version().value_bytes);
  }

 private:
  RevisionOrder::Cursor cursor_;
  std::string key_, any_bytes_;
};

}  // namespace

std::unique_ptr<BucketRecords> ListedRecords(std::vector<Record> records) {
  return std::make_unique<Listed>(std::move(records));
}

std::unique_ptr<BucketRecords> LeaseRecords(SortedFiles& files) {
  return std::make_unique<Leases>(files);
}

std::unique_ptr<BucketRecords> VersionRecords(const RevisionOrder& versions, SortedFiles& files,
                                              const std::atomic<bool>& stop) {
  return std::make_unique<Versions>(versions, files, stop);
}

std::unique_ptr<BucketRecords> VersionSizes(const RevisionOrder& versions) {
  return std::make_unique<Sizes>(versions);
}

VersionLister::VersionLister(SortedFiles& files, int64_t compacted)
    : cursor_(files.NewCursor(Family::kVersions)), compacted_(compacted) {
  cursor_->Seek("");
}

// docs/reference/formats/disk.md#store says which versions are hidden.
Result<bool> VersionLister::Step(size_t bytes, RevisionOrder* versions) {
  std::string unescaped;
  for (size_t read = 0; cursor_->Valid(); cursor_->Next(), ++place_) {
    if (read >= bytes) return true;
    read += cursor_->key().size() + cursor_->value().size();
    const std::string_view prefix = mvcc::VersionKeyPrefix(cursor_->key());
    if (prefix != at_) {
      at_ = prefix;
      hidden_ = false;
    }
    std::string_view value;
    const auto version = mvcc::DecodeVersionKey(cursor_->key(), &unescaped);
    const auto meta = mvcc::DecodeVersion(cursor_->value(), &value);
    if (!version || !meta) return Damaged("a version");
    const bool kept = version->revision.main >= compacted_ || (!hidden_ && meta->live());
    hidden_ |= version->revision.main <= compacted_;
    if (!kept) continue;
    const mvcc::Change change = ChangeOf(version->key, version->revision, *meta, value);
    if (Status s = versions->Add(
            {version->revision, change.deleted, EncodedValueBytes(change), version->key, place_});
        !s.ok()) {
      return s;
    }
  }
  if (Status s = cursor_->status(); !s.ok()) return s;
  return false;
}

}  // namespace cairn::etcd::backup
