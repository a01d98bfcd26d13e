#include "src/convert/rocksdb_files.h"

#include <rocksdb/db.h>
#include <rocksdb/sst_file_reader.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <string_view>
#include <utility>
#include <vector>

#include "src/base/check.h"
#include "src/convert/torn_manifest.h"
#include "src/store/mvcc/files/no_files.h"

#if defined(__SANITIZE_THREAD__)
// The system's RocksDB is built without the sanitizer, which cannot see how RocksDB's threads
// agree.
extern "C" const char* __tsan_default_suppressions() { return "race:rocksdb::\n"; }  // NOLINT
#endif

namespace cairn::convert {
namespace {

// In the order of Family. RocksDB insists on the last one.
constexpr std::array kFamilyNames = {"versions", "revisions", "latest", "system", "default"};

// RocksDB reports most causes as text only.
bool Says(const rocksdb::Status& s, const char* what) {
  return s.ToString().find(what) != std::string::npos;
}

bool LacksFamily(const rocksdb::Status& s) {
  return s.IsInvalidArgument() && Says(s, "Column family not found");
}

Status ToStatus(const rocksdb::Status& s) {
  if (s.ok()) return OkStatus();
  const std::string message = "store: RocksDB: " + s.ToString();
  // Data that is missing, or that the disk cannot read, is repaired from elsewhere.
  const bool reads = Says(s, "While pread") || Says(s, "While reading") || Says(s, "Req failed");
  if (s.IsCorruption() || s.IsPathNotFound() || LacksFamily(s) ||
      (s.IsIOError() && reads && Says(s, std::strerror(EIO)))) {
    return {StatusCode::kDataLoss, message};
  }
  for (const int passes : {EMFILE, ENFILE, ENOMEM, ENOBUFS, EAGAIN}) {
    if (s.IsIOError() && Says(s, std::strerror(passes))) {
      return {StatusCode::kResourceExhausted, message};
    }
  }
  return {StatusCode::kInternal, message};
}

rocksdb::ReadOptions ReadOptions() {
  rocksdb::ReadOptions options;
  // The store never deleted a range. A cursor of RocksDB 7.8 that looks for deleted ranges may miss
  // data. If it cannot read the first block of a table, it skips the rest of the level and reports
  // no error.
  options.ignore_range_deletions = true;
  options.fill_cache = false;
  return options;
}

class DbCursor final : public mvcc::SortedFiles::Cursor {
 public:
  explicit DbCursor(rocksdb::Iterator* it) : it_(it) {}
  void Seek(std::string_view target) override { it_->Seek(target); }
  void Next() override { it_->Next(); }
  bool Valid() const override { return it_->Valid(); }
  std::string_view key() const override { return it_->key().ToStringView(); }
  std::string_view value() const override { return it_->value().ToStringView(); }
  Status status() const override { return ToStatus(it_->status()); }

 private:
  std::unique_ptr<rocksdb::Iterator> it_;
};

class RocksDbFiles final : public mvcc::SortedFiles {
 public:
  ~RocksDbFiles() override {
    for (rocksdb::ColumnFamilyHandle* handle : handles_) {
      db_->DestroyColumnFamilyHandle(handle).PermitUncheckedError();
    }
  }

  // The filters that were written are not needed, so the families have no options.
  rocksdb::Status Open(const std::string& folder) {
    rocksdb::DBOptions options;
    options.max_open_files = 64;
    options.max_file_opening_threads = 1;
    options.skip_stats_update_on_db_open = true;
    std::vector<rocksdb::ColumnFamilyDescriptor> families;
    families.reserve(kFamilyNames.size());
    for (const char* name : kFamilyNames) families.emplace_back(name, rocksdb::Options());
#if ROCKSDB_MAJOR >= 10
    return rocksdb::DB::OpenForReadOnly(options, folder, families, &handles_, &db_);
#else
    rocksdb::DB* db = nullptr;
    rocksdb::Status opened =
        rocksdb::DB::OpenForReadOnly(options, folder, families, &handles_, &db);
    db_.reset(db);
    return opened;
#endif
  }

  Result<bool> Get(mvcc::Family family, std::string_view key, std::string* value) override {
    const rocksdb::Status s = db_->Get(ReadOptions(), handle(family), key, value);
    if (s.ok() || s.IsNotFound()) return s.ok();
    return ToStatus(s);
  }
  using mvcc::SortedFiles::NewCursor;
  std::unique_ptr<Cursor> NewCursor(mvcc::Family family, Reach) override {
    return std::make_unique<DbCursor>(db_->NewIterator(ReadOptions(), handle(family)));
  }
  uint64_t SizeBytes() const override {
    uint64_t bytes = 0;
    db_->GetAggregatedIntProperty(rocksdb::DB::Properties::kLiveSstFilesSize, &bytes);
    return bytes;
  }
  Status Verify() override { return ToStatus(db_->VerifyChecksum()); }
  // A mark of damage names one of these.
  Result<std::vector<Part>> Parts() override {
    std::vector<rocksdb::LiveFileMetaData> live;
    db_->GetLiveFilesMetaData(&live);
    std::vector<Part> parts;
    parts.reserve(live.size());
    for (const rocksdb::LiveFileMetaData& file : live) {
      parts.push_back({file.db_path + file.name, file.size});
    }
    return parts;
  }
  Status VerifyPart(const Part& part) override {
    rocksdb::SstFileReader reader{rocksdb::Options()};
    const rocksdb::Status opened = reader.Open(part.name);
    return ToStatus(opened.ok() ? reader.VerifyChecksum() : opened);
  }

  std::unique_ptr<Batch> NewBatch() override {
    CHECK(false, "these files are only to be read");
    return nullptr;
  }
  Status Checkpoint(const std::string&) override {
    return {StatusCode::kUnimplemented, "these files are only to be read"};
  }
  void DropHiddenBelow(int64_t) override {}
  Result<uint64_t> CountVersions() override { return uint64_t{0}; }
  Status RemoveHidden(bool /*thorough*/) override { return OkStatus(); }

 private:
  rocksdb::ColumnFamilyHandle* handle(mvcc::Family family) const {
    return handles_[static_cast<size_t>(family)];
  }

  std::unique_ptr<rocksdb::DB> db_;
  std::vector<rocksdb::ColumnFamilyHandle*> handles_;
};

bool IsSst(const std::string& name) { return name.ends_with(".sst"); }

}  // namespace

Result<std::unique_ptr<mvcc::SortedFiles>> OpenRocksDbFiles(env::FileSystem& system,
                                                            const std::string& set) {
  const std::string folder = mvcc::DataFolder(set);
  auto files = std::make_unique<RocksDbFiles>();
  rocksdb::Status opened = files->Open(folder);
  if (opened.IsCorruption() && CutTornManifest(folder)) opened = files->Open(folder);
  if (opened.ok()) return std::unique_ptr<mvcc::SortedFiles>(std::move(files));
  if (!LacksFamily(opened)) return ToStatus(opened);
  // A crash came while the database was made, unless it has data.
  const auto names = system.List(folder);
  if (!names.ok()) return names.status();
  if (std::ranges::any_of(*names, IsSst)) return ToStatus(opened);
  return std::unique_ptr<mvcc::SortedFiles>(std::make_unique<mvcc::NoFiles>());
}

}  // namespace cairn::convert
