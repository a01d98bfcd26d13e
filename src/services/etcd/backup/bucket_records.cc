#include "src/services/etcd/backup/bucket_records.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <string>
#include <tuple>
#include <utility>

#include "src/store/lease/lessor.h"
#include "src/store/mvcc/codec.h"
#include "src/store/mvcc/reader.h"

namespace cairn::etcd::backup {
namespace {

using mvcc::Family;
using mvcc::SortedFiles;

// The memory for the values of a batch. A larger batch reads more of what lies together at a time.
constexpr size_t kBatchBytes = 32 << 20;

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
    if (++at_ < batch_.size()) return true;
    if (Status s = ReadBatch(); !s.ok()) return s;
    at_ = 0;
    return !batch_.empty();
  }
  std::string_view key() const override { return batch_[at_].record.key; }
  std::string_view value() const override { return batch_[at_].record.value; }

 private:
  struct Item {
    std::string key;
    mvcc::Revision revision;
    size_t value_bytes = 0;
    Record record;
  };

  Status ReadBatch() {
    batch_.clear();
    for (size_t bytes = 0; bytes < kBatchBytes;) {
      const Result<bool> more = cursor_.Next();
      if (!more.ok()) return more.status();
      if (!*more) break;
      const ListedVersion& version = cursor_.version();
      batch_.push_back({std::string(version.key), version.revision, version.value_bytes, {}});
      bytes += sizeof(Item) + 2 * version.key.size() + version.value_bytes;
    }
    std::vector<Item*> by_key;
    by_key.reserve(batch_.size());
    for (Item& item : batch_) by_key.push_back(&item);
    std::ranges::sort(by_key, [](const Item* a, const Item* b) {
      return std::tie(a->key, b->revision) < std::tie(b->key, a->revision);
    });
    for (Item* item : by_key) {
      if (stop_) return Stopped();
      if (Status s = Read(item); !s.ok()) return s;
    }
    return OkStatus();
  }

  Status Read(Item* item) {
    mvcc::EncodeVersionKey(item->key, item->revision, &encoded_key_);
    const Result<bool> found = files_.Get(Family::kVersions, encoded_key_, &encoded_);
    if (!found.ok()) return found.status();
    if (!*found) return NotAsListed();
    std::string_view value;
    const auto meta = mvcc::DecodeVersion(encoded_, &value);
    if (!meta) return Damaged("a version");
    EncodeChange(ChangeOf(item->key, item->revision, *meta, value), &item->record);
    return item->record.value.size() == item->value_bytes ? OkStatus() : NotAsListed();
  }

  RevisionOrder::Cursor cursor_;
  SortedFiles& files_;
  const std::atomic<bool>& stop_;
  std::vector<Item> batch_;
  size_t at_ = 0;
  std::string encoded_key_, encoded_;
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
  for (size_t read = 0; cursor_->Valid(); cursor_->Next()) {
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
            {version->revision, change.deleted, EncodedValueBytes(change), version->key});
        !s.ok()) {
      return s;
    }
  }
  if (Status s = cursor_->status(); !s.ok()) return s;
  return false;
}

}  // namespace cairn::etcd::backup
