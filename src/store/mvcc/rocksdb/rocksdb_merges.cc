#include "src/store/mvcc/rocksdb/rocksdb_merges.h"

#include <rocksdb/convenience.h>
#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/listener.h>
#include <rocksdb/metadata.h>
#include <rocksdb/table_properties.h>

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <utility>

#include "src/base/log.h"
#include "src/store/mvcc/codec.h"
#include "src/store/mvcc/rocksdb/merge_priority.h"
#include "src/store/mvcc/rocksdb/rocksdb_status.h"

namespace cairn::mvcc {
namespace {

// A merge may take long, and a batch must not wait forever.
constexpr std::chrono::seconds kLongestWait{2};
// Reclaim merges a family when at least one entry in five is a deletion. Then a third or more of
// the family is useless, and each byte that is given back costs at most three that are moved.
constexpr uint64_t kLeastDeletions = 5;

}  // namespace

// Wakes threads that wait for a merge, and logs background errors.
class MergeListener final : public rocksdb::EventListener {
 public:
  void OnCompactionBegin(rocksdb::DB*, const rocksdb::CompactionJobInfo&) override {
    if (!client_waits && !batches_wait) YieldToLoop();
  }
  void OnCompactionCompleted(rocksdb::DB*, const rocksdb::CompactionJobInfo&) override {
    std::lock_guard lock(mutex);
    ++completed;
    changed.notify_all();
  }
  void OnBackgroundError(rocksdb::BackgroundErrorReason, rocksdb::Status* status) override {
    log::Error("merging the store's files failed", {{"error", ToStatus(*status)}});
  }

  std::atomic<bool> client_waits = false, batches_wait = false;
  std::mutex mutex;
  std::condition_variable changed;
  uint64_t completed = 0;
};

RocksDbMerges::RocksDbMerges(const Database& database, std::string folder,
                             const RocksDbOptions& options)
    : database_(database),
      folder_(std::move(folder)),
      options_(options),
      listener_(std::make_shared<MergeListener>()),
      filters_(std::make_shared<HiddenVersionsFilters>()),
      speed_(options.commons->speed) {}

RocksDbMerges::~RocksDbMerges() = default;

void RocksDbMerges::Register(rocksdb::DBOptions* options) {
  options->listeners.push_back(listener_);
  options->rate_limiter = speed_.limiter();
}

void RocksDbMerges::Register(Family family, rocksdb::ColumnFamilyOptions* options) {
  if (family == Family::kVersions) options->compaction_filter_factory = filters_;
}

void RocksDbMerges::SetAwaited(bool awaited) { listener_->client_waits = awaited; }

uint64_t RocksDbMerges::OverlappingFiles() const {
  uint64_t most = 0;
  for (size_t i = 0; i < kFamilies; ++i) {
    std::string files;
    if (database_->GetProperty(database_.handles[i],
                               rocksdb::DB::Properties::kNumFilesAtLevelPrefix + "0", &files)) {
      most = std::max<uint64_t>(most, std::stoull(files));
    }
  }
  return most;
}

void RocksDbMerges::WaitUntilCaughtUp() {
  const auto until = std::chrono::steady_clock::now() + kLongestWait;
  std::unique_lock lock(listener_->mutex);
  while (true) {
    const uint64_t completed = listener_->completed;
    lock.unlock();
    const bool behind = OverlappingFiles() > static_cast<uint64_t>(options_.max_overlapping_files);
    listener_->batches_wait = behind;  // stays after a vain wait, because the next batch waits too
    lock.lock();
    if (!behind || stopped_) return;
    speed_.Hurry();
    if (!listener_->changed.wait_until(
            lock, until, [&] { return stopped_ || listener_->completed != completed; })) {
      return;
    }
  }
}

bool RocksDbMerges::ReadersSeeAllLevels() const {
  for (rocksdb::ColumnFamilyHandle* family : database_.handles) {
    rocksdb::ColumnFamilyMetaData seen;
    database_->GetColumnFamilyMetaData(family, &seen);
    for (const rocksdb::LevelMetaData& level : seen.levels) {
      std::string files;
      const std::string name =
          rocksdb::DB::Properties::kNumFilesAtLevelPrefix + std::to_string(level.level);
      if (level.files.empty() && database_->GetProperty(family, name, &files) && files != "0") {
        return false;
      }
    }
  }
  return true;
}

// To ingest a table, RocksDB 7.8 searches the version that readers have for overlapping tables, but
// takes the levels from the newest version. The two may differ for a moment after a merge. If the
// merge has put the first table into a level, an assertion in RocksDB then ends the process.
void RocksDbMerges::WaitForReaders() {
  const auto until = std::chrono::steady_clock::now() + kLongestWait;
  while (!ReadersSeeAllLevels() && std::chrono::steady_clock::now() < until) {
    std::unique_lock lock(listener_->mutex);
    listener_->changed.wait_for(lock, std::chrono::microseconds(100));
  }
}

bool RocksDbMerges::HasLowestLevel(Family family) const {
  rocksdb::ColumnFamilyMetaData seen;
  database_->GetColumnFamilyMetaData(database_.handle(family), &seen);
  return !seen.levels.back().files.empty();
}

Result<RocksDbMerges::Extent> RocksDbMerges::Measure(Family family) const {
  rocksdb::TablePropertiesCollection tables;
  const rocksdb::Status s = database_->GetPropertiesOfAllTables(database_.handle(family), &tables);
  if (!s.ok()) return ToStatus(s);
  Extent extent;
  for (const auto& [path, table] : tables) {
    extent.entries += table->num_entries;  // with deletions
    extent.deletions += table->num_deletions;
    extent.bytes += table->data_size + table->index_size + table->filter_size;
  }
  return extent;
}

Result<uint64_t> RocksDbMerges::CountVersions() const {
  const Result<Extent> extent = Measure(Family::kVersions);
  if (!extent.ok()) return extent.status();
  return extent->entries - extent->deletions;
}

Status RocksDbMerges::RemoveHidden() {
  const Result<Extent> extent = Measure(Family::kVersions);
  if (!extent.ok()) return extent.status();
  return MergeWhole(Family::kVersions, extent->bytes);
}

Status RocksDbMerges::Reclaim() {
  // Each batch's revisions are above all earlier ones. So its file of revisions is never merged
  // with another, and can be deleted as a whole.
  std::string end;
  EncodeRevision({filters_->bound, 0}, &end);
  const rocksdb::Slice before = ToSlice(end);
  {
    std::lock_guard lock(deletions_);
    const rocksdb::Status s =
        rocksdb::DeleteFilesInRange(database_.db.get(), database_.handle(Family::kRevisions),
                                    nullptr, &before, /*include_end=*/false);
    if (!s.ok()) return ToStatus(s);
  }
  for (const Family family : {Family::kRevisions, Family::kLatest, Family::kSystem}) {
    const Result<Extent> extent = Measure(family);
    if (!extent.ok()) return extent.status();
    if (extent->deletions == 0 || extent->deletions * kLeastDeletions < extent->entries) continue;
    if (Status merged = MergeWhole(family, extent->bytes); !merged.ok()) return merged;
  }
  return OkStatus();
}

bool RocksDbMerges::IsMerging(Family family) const {
  rocksdb::ColumnFamilyMetaData files;
  database_->GetColumnFamilyMetaData(database_.handle(family), &files);
  return std::ranges::any_of(files.levels, [](const rocksdb::LevelMetaData& level) {
    return std::ranges::any_of(level.files, &rocksdb::SstFileMetaData::being_compacted);
  });
}

// Waits until no other merge has files of the family, and sets the speed limit. False: Stop was
// called. RocksDB would wait for other merges itself, but 7.8 cannot be told to stop waiting.
bool RocksDbMerges::BeginLimited(Family family) {
  std::unique_lock lock(listener_->mutex);
  while (!stopped_) {
    const uint64_t completed = listener_->completed;
    lock.unlock();
    const bool merging = IsMerging(family);
    lock.lock();
    if (!merging && !stopped_) {
      // Under the mutex, so that a Stop that follows lifts the limit again.
      speed_.BeginLimit(this);
      return true;
    }
    // A merge that fails before it begins is not reported, so look again after a while.
    listener_->changed.wait_for(lock, std::chrono::milliseconds(100),
                                [&] { return stopped_ || listener_->completed != completed; });
  }
  return false;
}

Status RocksDbMerges::MergeWhole(Family family, uint64_t bytes) {
  // Data that is moved exists twice for a while. A full disk would be worse than a large store.
  uint64_t free = 0;
  if (rocksdb::Env::Default()->GetFreeSpace(folder_, &free).ok() && free < bytes + bytes / 4) {
    return {StatusCode::kResourceExhausted, "store: no room on the disk to merge its files"};
  }
  const Status stopped = {StatusCode::kCancelled, "store: merges of its files were stopped"};
  if (!BeginLimited(family)) return stopped;
  rocksdb::CompactRangeOptions how;
  how.exclusive_manual_compaction = false;
  how.max_subcompactions = 1;
  how.canceled = &stopped_;
  const rocksdb::Status s =
      database_->CompactRange(how, database_.handle(family), nullptr, nullptr);
  speed_.EndLimit(this);
  return s.IsIncomplete() && stopped_ ? stopped : ToStatus(s);
}

void RocksDbMerges::Stop() {
  std::unique_lock lock(listener_->mutex);
  stopped_ = true;
  // A merge notices only between its writes, each of which may wait for the limit. And another
  // merge may have begun just before ours, which RocksDB then waits for.
  speed_.Hurry();
  listener_->changed.notify_all();
  lock.unlock();
  // Ours may be queued behind the merges of other stores, and would notice nothing until they end.
  database_->DisableManualCompaction();
}

}  // namespace cairn::mvcc
