// For tests of the files on RocksDB: a folder for each test, and one value for each of many keys.
#pragma once

#include <gtest/gtest.h>
#include <rocksdb/db.h>
#include <stdlib.h>

#include <cstdint>
#include <filesystem>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "src/base/check.h"
#include "src/store/mvcc/rocksdb/rocksdb_files.h"

namespace cairn::mvcc {

// The database as RocksDB opens it by itself, with all families merged by level.
class PlainDatabase {
 public:
  explicit PlainDatabase(const std::string& folder) {
    std::vector<rocksdb::ColumnFamilyDescriptor> families;
    for (const char* name : {"versions", "revisions", "latest", "system", "default"}) {
      families.emplace_back(name, rocksdb::ColumnFamilyOptions());
    }
    rocksdb::DBOptions options;
    options.create_if_missing = true;
    options.create_missing_column_families = true;
    const rocksdb::Status s =
        rocksdb::DB::Open(options, DataFolder(folder), families, &handles_, &db_);
    CHECK(s.ok(), s.ToString());
  }
  ~PlainDatabase() {
    for (rocksdb::ColumnFamilyHandle* handle : handles_) {
      EXPECT_TRUE(db_->DestroyColumnFamilyHandle(handle).ok());
    }
    delete db_;
  }
  PlainDatabase(const PlainDatabase&) = delete;
  PlainDatabase& operator=(const PlainDatabase&) = delete;

  rocksdb::DB* operator->() const { return db_; }
  rocksdb::ColumnFamilyHandle* handle(Family family) const {
    return handles_[static_cast<size_t>(family)];
  }

 private:
  std::vector<rocksdb::ColumnFamilyHandle*> handles_;
  rocksdb::DB* db_ = nullptr;
};

class RocksDbTest : public ::testing::Test {
 protected:
  RocksDbTest() {
    std::string folder = ::testing::TempDir() + "/cairn_files_XXXXXX";
    folder_ = ::mkdtemp(folder.data());
  }
  ~RocksDbTest() override {
    files_.reset();
    std::filesystem::remove_all(folder_);
  }

  void Open(const RocksDbOptions& options) {
    files_.reset();
    auto files = OpenRocksDbFiles(folder_, options);
    ASSERT_TRUE(files.ok()) << files.status();
    files_ = *std::move(files);
  }
  static std::string Key(uint64_t i) {
    std::string key = std::to_string(i);
    return std::string(8 - key.size(), '0') + key;
  }
  std::string Latest(uint64_t i) {
    std::string value;
    const Result<bool> found = files_->Get(Family::kLatest, Key(i), &value);
    EXPECT_TRUE(found.ok()) << found.status();
    return found.ok() && *found ? value : "none";
  }
  // Puts every `step`-th key from `first` to `end`.
  void Put(uint64_t first, uint64_t step, uint64_t end, const std::string& value,
           Family family = Family::kLatest) {
    auto batch = files_->NewBatch();
    for (uint64_t i = first; i < end; i += step) batch->Put(family, Key(i), value);
    const Status s = batch->Commit();
    ASSERT_TRUE(s.ok()) << s;
  }

  std::string folder_;
  std::unique_ptr<SortedFiles> files_;
};

}  // namespace cairn::mvcc
