#include "src/store/mvcc/rocksdb/rocksdb_files.h"

#include <rocksdb/cache.h>
#include <rocksdb/convenience.h>
#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/sst_file_reader.h>
#include <rocksdb/utilities/checkpoint.h>

#include <algorithm>
#include <climits>
#include <mutex>
#include <utility>
#include <vector>

#include "src/base/log.h"
#include "src/store/mvcc/rocksdb/manifest_guard.h"
#include "src/store/mvcc/rocksdb/merge_priority.h"
#include "src/store/mvcc/rocksdb/rocksdb_batch.h"
#include "src/store/mvcc/rocksdb/rocksdb_commons.h"
#include "src/store/mvcc/rocksdb/rocksdb_families.h"
#include "src/store/mvcc/rocksdb/rocksdb_merges.h"
#include "src/store/mvcc/rocksdb/rocksdb_status.h"
#include "src/store/mvcc/rocksdb/shared_folders.h"
#include "src/store/mvcc/rocksdb/torn_manifest.h"
#include "src/store/mvcc/rocksdb/unwaiting_reads.h"

#if defined(__SANITIZE_THREAD__)
// The system's RocksDB is built without the sanitizer, which cannot see how RocksDB's threads
// agree.
extern "C" const char* __tsan_default_suppressions() { return "race:rocksdb::\n"; }  // NOLINT
#endif

namespace cairn::mvcc {
namespace {

rocksdb::ReadOptions ReadOptions() {
  rocksdb::ReadOptions options;
  // The store never deletes a range. A cursor of RocksDB 7.8 that looks for deleted ranges may miss
  // data. If it cannot read the first block of a table, it skips the rest of the level and reports
  // no error.
  options.ignore_range_deletions = true;
  // A cursor that ends may look for files to delete. In 7.8 a checkpoint that waits for it is woken
  // only when a thread in the background does the deleting.
  options.background_purge_on_iterator_cleanup = true;
  return options;
}

class DbCursor final : public SortedFiles::Cursor {
 public:
  explicit DbCursor(rocksdb::Iterator* it) : it_(it) {}
  void Seek(std::string_view target) override { it_->Seek(ToSlice(target)); }
  void Next() override { it_->Next(); }
  bool Valid() const override { return it_->Valid(); }
  std::string_view key() const override { return ToView(it_->key()); }
  std::string_view value() const override { return ToView(it_->value()); }
  Status status() const override { return ToStatus(it_->status()); }

 private:
  std::unique_ptr<rocksdb::Iterator> it_;
};

class RocksDbFiles final : public SortedFiles {
 public:
  RocksDbFiles(std::string folder, RocksDbOptions options)
      : folder_(std::move(folder)),
        options_(options.commons != nullptr ? std::move(options)
                                            : Shared(std::move(options), INT_MAX)),
        env_(WithThreadForEachMerge(rocksdb::NewCompositeEnv(
            GuardManifest(ShareFolder(options_.commons->files, db_folder()), db_folder())))),
        merges_(database_, folder_, options_),
        batches_{.database = database_, .merges = merges_, .folder = folder_ + "/new"} {}
  ~RocksDbFiles() override;

  Status Load(bool to_read);
  Result<bool> Get(Family family, std::string_view key, std::string* value) override;
  Result<std::optional<bool>> GetNow(Family family, std::string_view key,
                                     std::string* value) override;
  using SortedFiles::NewCursor;
  std::unique_ptr<Cursor> NewCursor(Family family, Reach reach) override;
  std::unique_ptr<Batch> NewBatch() override { return std::make_unique<RocksDbBatch>(&batches_); }
  uint64_t SizeBytes() const override;
  Status Checkpoint(const std::string& folder) override;
  void DropHiddenBelow(int64_t bound) override { merges_.DropHiddenBelow(bound); }
  Result<uint64_t> CountVersions() override { return merges_.CountVersions(); }
  Status RemoveHidden(bool /*thorough*/) override { return merges_.RemoveHidden(); }
  Status Reclaim() override { return merges_.Reclaim(); }
  void StopReclaiming() override { merges_.Stop(); }
  void SetMergesAwaited(bool awaited) override { merges_.SetAwaited(awaited); }
  Status Verify() override { return ToStatus(database_->VerifyChecksum()); }
  Result<std::vector<Part>> Parts() override;
  Status VerifyPart(const Part& part) override;

 private:
  std::string db_folder() const { return DataFolder(folder_); }
  Status MakeFolders();
  Status CheckNotBeheaded() const;
  Status RemoveLeftovers();

  const std::string folder_;
  const RocksDbOptions options_;
  const std::unique_ptr<rocksdb::Env> env_;
  Database database_;
  RocksDbMerges merges_;
  BatchHome batches_;  // for the batches' thread only
};

RocksDbFiles::~RocksDbFiles() {
  if (database_.db == nullptr) return;
  // Waiting here would include merges that are queued behind those of other stores. Close drops
  // them, and waits only for the running ones.
  rocksdb::CancelAllBackgroundWork(database_.db.get(), /*wait=*/false);
  for (rocksdb::ColumnFamilyHandle* handle : database_.handles) {
    database_->DestroyColumnFamilyHandle(handle).PermitUncheckedError();
  }
  if (const rocksdb::Status s = database_->Close(); !s.ok()) {
    log::Warn("the store's files were not closed cleanly", {{"error", ToStatus(s)}});
  }
  // Its merges end here, and they use members that are declared after it.
  database_.db.reset();
  // After a conversion, no other block would ever push its blocks out.
  options_.commons->cache->EraseUnRefEntries();
}

Status RocksDbFiles::Load(bool to_read) {
  if (!to_read) {
    if (Status s = MakeFolders(); !s.ok()) return s;
    if (Status s = CheckNotBeheaded(); !s.ok()) return s;
  }
  rocksdb::DBOptions db_options = DatabaseOptions(options_);
  merges_.Register(&db_options);
  db_options.env = env_.get();
  db_options.env->SetBackgroundThreads(options_.background_jobs, rocksdb::Env::LOW);
  std::vector<rocksdb::ColumnFamilyDescriptor> families;
  for (size_t i = 0; i < kFamilies; ++i) {
    const Family family = static_cast<Family>(i);
    rocksdb::ColumnFamilyOptions options = FamilyOptions(family, options_, options_.commons->cache);
    merges_.Register(family, &options);
    batches_.options[i] = rocksdb::Options(db_options, options);
    // Otherwise SstFileWriter would take every file for one of the lowest level.
    batches_.options[i].bottommost_compression = rocksdb::kDisableCompressionOption;
    families.emplace_back(kFamilyNames[i], std::move(options));
  }
  families.emplace_back(rocksdb::kDefaultColumnFamilyName, UnusedFamilyOptions());
  rocksdb::DB* db = nullptr;
  const auto open = [&] {
    std::vector<rocksdb::ColumnFamilyHandle*>* handles = &database_.handles;
    return to_read ? rocksdb::DB::OpenForReadOnly(db_options, db_folder(), families, handles, &db)
                   : rocksdb::DB::Open(db_options, db_folder(), families, handles, &db);
  };
  rocksdb::Status opened = open();
  if (opened.IsCorruption() && !to_read && CutTornManifest(db_folder())) opened = open();
  if (!opened.ok()) return ToStatus(opened);
  database_.db.reset(db);
  return to_read ? OkStatus() : RemoveLeftovers();
}

Status RocksDbFiles::MakeFolders() {
  rocksdb::Env* env = rocksdb::Env::Default();
  for (const std::string& path : {folder_, db_folder(), batches_.folder}) {
    if (const rocksdb::Status s = env->CreateDirIfMissing(path); !s.ok()) return ToStatus(s);
  }
  // RocksDB syncs its own folder only. We make the names above it durable.
  const size_t slash = folder_.rfind('/');
  const std::string parent = slash == std::string::npos ? "." : folder_.substr(0, slash + 1);
  for (const std::string& path : {folder_, parent}) {
    std::unique_ptr<rocksdb::Directory> directory;
    rocksdb::Status s = env->NewDirectory(path, &directory);
    if (s.ok()) s = directory->Fsync();
    if (!s.ok()) return ToStatus(s);
  }
  return OkStatus();
}

// Without CURRENT, RocksDB takes the folder for a new database's and removes all tables in it. They
// may hold data that exists nowhere else.
Status RocksDbFiles::CheckNotBeheaded() const {
  std::vector<std::string> names;
  if (const rocksdb::Status s = rocksdb::Env::Default()->GetChildren(db_folder(), &names);
      !s.ok()) {
    return ToStatus(s);
  }
  const auto table =
      std::ranges::find_if(names, [](const std::string& name) { return name.ends_with(".sst"); });
  if (table == names.end() || std::ranges::find(names, "CURRENT") != names.end()) return OkStatus();
  return {StatusCode::kDataLoss,
          "store damaged: there is no " + db_folder() + "/CURRENT, but there is " + *table};
}

Status RocksDbFiles::RemoveLeftovers() {
  rocksdb::Env* env = rocksdb::Env::Default();
  std::vector<std::string> names;
  if (const rocksdb::Status s = env->GetChildren(batches_.folder, &names); !s.ok()) {
    return ToStatus(s);
  }
  for (const std::string& name : names) {
    if (const rocksdb::Status s = env->DeleteFile(batches_.folder + "/" + name); !s.ok()) {
      return ToStatus(s);
    }
  }
  return OkStatus();
}

Result<bool> RocksDbFiles::Get(Family family, std::string_view key, std::string* value) {
  const rocksdb::Status s =
      database_->Get(ReadOptions(), database_.handle(family), ToSlice(key), value);
  if (s.ok()) return true;
  if (s.IsNotFound()) return false;
  return ToStatus(s);
}

Result<std::optional<bool>> RocksDbFiles::GetNow(Family family, std::string_view key,
                                                 std::string* value) {
  const NeverWait never_wait;
  const Result<bool> found = Get(family, key, value);
  if (never_wait.failed()) return std::optional<bool>();
  if (!found.ok()) return found.status();
  return std::optional(*found);
}

std::unique_ptr<SortedFiles::Cursor> RocksDbFiles::NewCursor(Family family, Reach reach) {
  rocksdb::ReadOptions options = ReadOptions();
  options.total_order_seek = reach == Reach::kAll;
  options.prefix_same_as_start = reach == Reach::kOneKey;
  return std::make_unique<DbCursor>(database_->NewIterator(options, database_.handle(family)));
}

// Does not count files that a merge has replaced. They are deleted as soon as nobody reads them,
// and would seem to double the size for a moment.
uint64_t RocksDbFiles::SizeBytes() const {
  // RocksDB's other files count as one block. They take 50 KB or more, but no compaction frees that,
  // so a small quota would stay full. And dashboards take a size of 0 for a missing value.
  uint64_t total = 4096;
  for (size_t i = 0; i < kFamilies; ++i) {
    uint64_t bytes = 0;
    if (database_->GetIntProperty(database_.handles[i], rocksdb::DB::Properties::kLiveSstFilesSize,
                                  &bytes)) {
      total += bytes;
    }
  }
  return total;
}

Status RocksDbFiles::Checkpoint(const std::string& folder) {
  // RocksDB 7.8 may not wake a checkpoint that waits for a deletion out of turn.
  std::lock_guard lock(merges_.deletions());
  rocksdb::Checkpoint* made = nullptr;
  rocksdb::Status s = rocksdb::Checkpoint::Create(database_.db.get(), &made);
  const std::unique_ptr<rocksdb::Checkpoint> checkpoint(made);
  if (s.ok()) s = rocksdb::Env::Default()->CreateDir(folder);
  if (s.ok()) s = checkpoint->CreateCheckpoint(DataFolder(folder));
  std::unique_ptr<rocksdb::Directory> directory;
  if (s.ok()) s = rocksdb::Env::Default()->NewDirectory(folder, &directory);
  if (s.ok()) s = directory->Fsync();
  return ToStatus(s);
}

Result<std::vector<SortedFiles::Part>> RocksDbFiles::Parts() {
  std::vector<rocksdb::LiveFileMetaData> live;
  database_->GetLiveFilesMetaData(&live);
  std::vector<Part> parts;
  parts.reserve(live.size());
  for (const rocksdb::LiveFileMetaData& file : live) {
    parts.push_back({file.db_path + file.name, file.size});
  }
  return parts;
}

Status RocksDbFiles::VerifyPart(const Part& part) {
  rocksdb::SstFileReader reader{rocksdb::Options()};
  rocksdb::Status s = reader.Open(part.name);
  if (s.ok()) s = reader.VerifyChecksum();
  if (s.ok()) return OkStatus();
  // A merge may have removed it meanwhile.
  auto parts = Parts();
  const bool live = parts.ok() && std::ranges::find(*parts, part.name, &Part::name) != parts->end();
  return live ? ToStatus(s) : OkStatus();
}

Result<std::unique_ptr<SortedFiles>> OpenFiles(const std::string& folder,
                                               const RocksDbOptions& options, bool to_read) {
  auto files = std::make_unique<RocksDbFiles>(folder, options);
  if (Status s = files->Load(to_read); !s.ok()) return s;
  return std::unique_ptr<SortedFiles>(std::move(files));
}

}  // namespace

RocksDbOptions Shared(RocksDbOptions options, int table_descriptors) {
  options.commons = std::make_shared<RocksDbCommons>(options, table_descriptors);
  return options;
}

Result<std::unique_ptr<SortedFiles>> OpenRocksDbFiles(const std::string& folder,
                                                      const RocksDbOptions& options) {
  return OpenFiles(folder, options, /*to_read=*/false);
}

Result<std::unique_ptr<SortedFiles>> OpenRocksDbFilesToRead(const std::string& folder,
                                                            const RocksDbOptions& options) {
  return OpenFiles(folder, options, /*to_read=*/true);
}

}  // namespace cairn::mvcc
