#include "src/services/etcd/restore/backup_history.h"

#include <algorithm>
#include <limits>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "src/services/etcd/backup/records.h"
#include "src/store/mvcc/files/flush.h"
#include "src/store/mvcc/files/latest_family.h"
#include "src/store/mvcc/memory/key_table.h"
#include "src/store/mvcc/memory/window.h"

namespace cairn::etcd::restore {
namespace {

constexpr size_t kSpareBlocks = 64;  // of memory, from one window to the next
// For the changes after the database. Clients may wait while the last window is written.
constexpr size_t kLateWindowBytes = 16 << 20;
constexpr int64_t kMostRevision = std::numeric_limits<int64_t>::max() / 2;

Status Damaged() { return {StatusCode::kDataLoss, "a record in its bucket `key` cannot be read"}; }

// Larger windows make fewer files, which are merged less often.
size_t LoadWindowBytes(uint64_t memory) {
  return std::clamp<uint64_t>(memory / 16, kLateWindowBytes, uint64_t{256} << 20);
}

}  // namespace

class History::Writer {
 public:
  struct Options {
    size_t window_bytes;
    uint64_t seed;
  };

  // The files hold the revisions up to `last`.
  Writer(mvcc::SortedFiles& files, Options options, int64_t compacted, int64_t last)
      : files_(files),
        options_(options),
        compacted_(compacted),
        pool_(kSpareBlocks),
        last_{last, 0} {
    OpenWindow();
  }

  // Revisions must rise.
  Status Add(const mvcc::Change& change) {
    const mvcc::Revision revision = change.revision;
    if (revision <= last_ || revision.main > kMostRevision || revision.sub > UINT32_MAX) {
      return Damaged();
    }
    // Only between two transactions, because a window counts by whole revisions.
    if (revision.main > last_.main && window_->bytes() + keys_->bytes() >= options_.window_bytes) {
      if (Status s = Flush(); !s.ok()) return s;
    }
    last_ = revision;
    const mvcc::KeyValue& kv = change.kv;
    const uint64_t hash = keys_->Hash(kv.key);
    mvcc::KeyState* state = keys_->Find(kv.key, hash);
    if (state == nullptr) state = keys_->Insert(kv.key, hash, /*files_revision=*/0);
    window_->Append(state, revision, {kv.create_revision, kv.version, kv.lease}, kv.value);
    return OkStatus();
  }
  // A revision of which nothing is left.
  Status Pass(int64_t revision) {
    if (revision <= last_.main || revision > kMostRevision) return Damaged();
    last_ = {revision, 0};
    return OkStatus();
  }

  Status Flush() {
    mvcc::DurablePoint point;
    point.revision = last_.main;
    return Write(point, mvcc::LatestState::kUnknown);
  }
  // Writes the point too. The mark says whether the family `latest` is right.
  Status Write(const mvcc::DurablePoint& point, mvcc::LatestState latest) {
    const Status written =
        mvcc::WriteSealed({std::move(window_), point, latest, {}}, compacted_, files_);
    OpenWindow();
    return written;
  }

  int64_t last() const { return last_.main; }

 private:
  void OpenWindow() {
    window_ = std::make_unique<mvcc::Window>(last_.main, &pool_);
    keys_ = std::make_unique<mvcc::KeyTable>(options_.window_bytes, options_.seed);
  }

  mvcc::SortedFiles& files_;
  const Options options_;
  const int64_t compacted_;
  mvcc::BlockPool pool_;
  std::unique_ptr<mvcc::KeyTable> keys_;  // those of the window, which points to them
  std::unique_ptr<mvcc::Window> window_;
  mvcc::Revision last_;
};

History::History(mvcc::SortedFiles& files, uint64_t memory, uint64_t seed)
    : files_(files), memory_(memory), seed_(seed) {}

History::~History() = default;

Status History::Load(const bolt::Reader& database, int64_t compacted_revision) {
  Begin(compacted_revision);
  const auto add = [&](std::string_view key, std::string_view value) {
    // `etcdutl snapshot restore --bump-revision` leaves a revision without a change.
    const auto revision = backup::DecodeRevision(key);
    if (revision && value.empty()) return writer_->Pass(revision->main);
    const std::optional<mvcc::Change> change = backup::DecodeChange(key, value);
    return change ? AddOld(*change) : Damaged();
  };
  const Result<bool> found = database.Visit(backup::kKeyBucket, add);
  if (!found.ok()) return found.status();
  if (!*found) return Status(StatusCode::kDataLoss, "it has no bucket `key`");
  // The newest changes may be deletions that are compacted.
  return EndOld(compacted_revision);
}

void History::Begin(int64_t compacted_revision) {
  point_.compacted_revision = compacted_revision;
  writer_ = std::make_unique<Writer>(files_, Writer::Options{LoadWindowBytes(memory_), seed_},
                                     compacted_revision, /*last=*/0);
}

Status History::AddOld(const mvcc::Change& change) { return writer_->Add(change); }

Status History::EndOld(int64_t revision, const std::function<bool()>& go_on) {
  if (Status s = writer_->Flush(); !s.ok()) return s;
  point_.revision = std::max({point_.revision, writer_->last(), revision});
  writer_ = std::make_unique<Writer>(files_, Writer::Options{kLateWindowBytes, seed_},
                                     point_.compacted_revision, point_.revision);
  return CountKeys(go_on);
}

Status History::CountKeys(const std::function<bool()>& go_on) {
  const auto keys = files_.NewCursor(mvcc::Family::kLatest);
  for (keys->Seek(""); keys->Valid(); keys->Next()) {
    if (go_on && !go_on()) return {StatusCode::kCancelled, "the backup is no longer wanted"};
    const std::optional<mvcc::LatestMeta> newest = mvcc::DecodeLatest(keys->value());
    if (!newest) return {StatusCode::kDataLoss, "store: an entry of `latest` cannot be decoded"};
    ++point_.keys;
    if (newest->meta.lease != 0) leased_keys_[std::string(keys->key())] = newest->meta.lease;
  }
  return keys->status();
}

Status History::Add(const mvcc::Change& change) {
  if (Status s = writer_->Add(change); !s.ok()) return s;
  point_.revision = change.revision.main;
  if (change.deleted) --point_.keys;
  if (change.kv.version == 1) ++point_.keys;
  if (change.kv.lease != 0) {
    leased_keys_[std::string(change.kv.key)] = change.kv.lease;
  } else {
    leased_keys_.erase(change.kv.key);
  }
  return OkStatus();
}

Result<mvcc::DurablePoint> History::Finish(const BackupRecords& records, uint64_t bump_revision) {
  mvcc::DurablePoint point = point_;
  point.compacted_revision = records.compacted_revision;
  point.revision = std::max(point.revision, point.compacted_revision);
  if (point.revision > kMostRevision) {
    return Status(StatusCode::kDataLoss, "its compacted revision is impossible");
  }
  if (bump_revision > 0) {
    if (bump_revision > static_cast<uint64_t>(kMostRevision - point.revision)) {
      return Status(StatusCode::kInvalidArgument, "--bump-revision is too large");
    }
    point.revision += static_cast<int64_t>(bump_revision);
    point.compacted_revision = point.revision;
  }
  // A key may name a lease that does not exist any more. As in etcd, it keeps that name, and no
  // lease holds it. The store allows this only after a rebuild of `latest`.
  const bool leases_hold_all =
      std::all_of(leased_keys_.begin(), leased_keys_.end(),
                  [&](const auto& key) { return records.HasLease(key.second); });
  const auto latest = leases_hold_all ? mvcc::LatestState::kRight : mvcc::LatestState::kRebuilt;
  if (Status s = writer_->Write(point, latest); !s.ok()) return s;
  return point;
}

}  // namespace cairn::etcd::restore
