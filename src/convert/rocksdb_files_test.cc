// Small databases with the faults that a crash or a disk leaves. Those that the releases themselves
// wrote are in tests/compatibility.
#include "src/convert/rocksdb_files.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <rocksdb/db.h>
#include <rocksdb/sst_file_writer.h>
#include <stdlib.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <map>
#include <memory>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "src/convert/converter.h"
#include "src/env/posix/file.h"
#include "src/store/mvcc/tables/table_files.h"

namespace cairn::convert::rocksdb_files_test {
namespace {

class RocksDbTest : public ::testing::Test {
 protected:
  void SetUp() override {
    set_ = ::testing::TempDir() + "/cairn_rocksdb_XXXXXX";
    ASSERT_NE(::mkdtemp(set_.data()), nullptr);
  }
  void TearDown() override { std::filesystem::remove_all(set_); }

  // Gives the first of the families this many keys, and deletes the key "1000" in a second table.
  void Write(int keys, const std::vector<std::string>& names = {"latest", "versions", "revisions",
                                                                "system", "default"}) {
    rocksdb::Options options;
    options.create_if_missing = options.create_missing_column_families = true;
    options.compression = rocksdb::kNoCompression;
    std::vector<rocksdb::ColumnFamilyDescriptor> families;
    families.reserve(names.size());
    for (const std::string& name : names) families.emplace_back(name, options);
    std::vector<rocksdb::ColumnFamilyHandle*> handles;
    const auto db = OpenToWrite(options, families, &handles);
    ASSERT_NE(db, nullptr);
    for (int i = 1000; i < 1000 + keys; ++i) {
      EXPECT_TRUE(db->Put({}, handles[0], std::to_string(i), std::string(50, 'v')).ok());
    }
    EXPECT_TRUE(db->Flush({}, handles[0]).ok());
    EXPECT_TRUE(keys == 0 || db->Delete({}, handles[0], "1000").ok());
    EXPECT_TRUE(db->Flush({}, handles[0]).ok());
    for (auto* handle : handles) EXPECT_TRUE(db->DestroyColumnFamilyHandle(handle).ok());
  }

  std::unique_ptr<rocksdb::DB> OpenToWrite(
      const rocksdb::Options& options, const std::vector<rocksdb::ColumnFamilyDescriptor>& families,
      std::vector<rocksdb::ColumnFamilyHandle*>* handles) {
#if ROCKSDB_MAJOR >= 10
    std::unique_ptr<rocksdb::DB> db;
#else
    rocksdb::DB* db = nullptr;
#endif
    EXPECT_TRUE(rocksdb::DB::Open(options, mvcc::DataFolder(set_), families, handles, &db).ok());
    return std::unique_ptr<rocksdb::DB>(std::exchange(db, nullptr));
  }

  // Two tables of 100 keys each. Their ranges do not overlap, so both go to the lowest level.
  void WriteOneLevel() {
    Write(0);
    rocksdb::Options options;
    options.compression = rocksdb::kNoCompression;
    std::vector<rocksdb::ColumnFamilyDescriptor> families;
    for (const char* name : {"latest", "versions", "revisions", "system", "default"}) {
      families.emplace_back(name, options);
    }
    std::vector<rocksdb::ColumnFamilyHandle*> handles;
    const auto db = OpenToWrite(options, families, &handles);
    ASSERT_NE(db, nullptr);
    for (const int first : {1000, 1100}) {
      const std::string path = set_ + "/" + std::to_string(first);
      rocksdb::SstFileWriter writer{rocksdb::EnvOptions(), options};
      EXPECT_TRUE(writer.Open(path).ok());
      for (int i = first; i < first + 100; ++i) {
        EXPECT_TRUE(writer.Put(std::to_string(i), std::string(50, 'v')).ok());
      }
      EXPECT_TRUE(writer.Finish().ok());
      const rocksdb::IngestExternalFileOptions how;
      EXPECT_TRUE(db->IngestExternalFile(handles[0], {path}, how).ok());
    }
    for (auto* handle : handles) EXPECT_TRUE(db->DestroyColumnFamilyHandle(handle).ok());
  }

  // From now on, each read of an open table returns an error of the disk.
  void BreakTables() {
    const std::string folder = std::filesystem::canonical(set_);
    const int broken = ::open("/proc/self/mem", O_RDONLY | O_CLOEXEC);  // cannot be read at 0
    ASSERT_GE(broken, 0);
    int replaced = 0;
    for (const auto& at : std::filesystem::directory_iterator("/proc/self/fd")) {
      std::error_code gone;
      const std::string name = std::filesystem::read_symlink(at, gone);
      if (gone || !name.starts_with(folder) || !name.ends_with(".sst")) continue;
      ASSERT_GE(::dup2(broken, std::stoi(at.path().filename())), 0);
      ++replaced;
    }
    ::close(broken);
    ASSERT_GT(replaced, 0);
  }

  // The number of keys in the tables that a conversion makes.
  Result<int> Converted() {
    EXPECT_TRUE(IsRocksDb(system_, set_).value());
    if (Status s = ConvertOldSet(set_); !s.ok()) return s;
    const auto files = mvcc::tables::OpenToRead(system_, set_);
    if (!files.ok()) return files.status();
    EXPECT_FALSE(IsRocksDb(system_, set_).value());
    int keys = 0;
    const auto cursor = (*files)->NewCursor(mvcc::Family::kLatest);
    for (cursor->Seek(""); cursor->Valid(); cursor->Next()) ++keys;
    return keys;
  }

  std::map<std::string, std::string> Files() {
    std::map<std::string, std::string> files;
    for (const auto& file : std::filesystem::directory_iterator(mvcc::DataFolder(set_))) {
      files[file.path()] = env::ReadWholeFile(system_, file.path()).value();
    }
    return files;
  }

  void ExpectDamagedAndLeftAsItIs() {
    const auto before = Files();
    const Status found = Converted().status();
    EXPECT_EQ(found.code(), StatusCode::kDataLoss) << found;
    EXPECT_TRUE(Files() == before);
  }

  env::posix::PosixFileSystem system_;
  std::string set_;
};

TEST_F(RocksDbTest, ReadingChangesNothingAndAConversionLeavesOnlyTables) {
  Write(2000);
  const auto before = Files();
  {
    const auto files = OpenOldSet(set_).value();
    std::string value;
    EXPECT_FALSE(files->Get(mvcc::Family::kLatest, "1000", &value).value());
    EXPECT_TRUE(files->Get(mvcc::Family::kLatest, "1001", &value).value());
    EXPECT_EQ(value, std::string(50, 'v'));
    int next = 1500;
    const auto cursor = files->NewCursor(mvcc::Family::kLatest);
    for (cursor->Seek("1500"); cursor->Valid(); cursor->Next()) {
      ASSERT_EQ(cursor->key(), std::to_string(next++));
    }
    EXPECT_EQ(next, 3000);
    EXPECT_GT(files->SizeBytes(), 100'000u);
    EXPECT_EQ(files->Verify(), OkStatus());
  }
  EXPECT_TRUE(Files() == before);
  EXPECT_EQ(Converted().value(), 1999);
  EXPECT_EQ(Files().size(), 3u) << "one table, and the manifest twice";
}

// One sector of the manifest's last edit is missing. RocksDB itself takes that for damage.
TEST_F(RocksDbTest, AManifestWhoseLastRecordIsTornIsNotDamaged) {
  Write(100);
  std::string name;
  std::ifstream(set_ + "/db/CURRENT") >> name;
  const std::string path = set_ + "/db/" + name;
  const auto whole = std::filesystem::file_size(path);
  const auto append = [&](const std::string& edit) {
    // The beginning of a record of 600 bytes whose checksum is wrong.
    std::ofstream(path, std::ios::binary | std::ios::app)
        << std::string("\x01\x02\x03\x04\x58\x02\x01", 7) << edit;
  };
  append(std::string(600, 'x'));  // it is complete, so it may have been synced
  ExpectDamagedAndLeftAsItIs();
  std::filesystem::resize_file(path, whole);
  append(std::string(20, 'x') + std::string(580, '\0'));
  EXPECT_EQ(Converted().value(), 99);
}

TEST_F(RocksDbTest, ADatabaseThatLacksAFileIsDamaged) {
  Write(100);
  for (const auto& [path, bytes] : Files()) {
    const bool needed =
        path.ends_with("CURRENT") || path.ends_with(".sst") || path.find("MANIFEST") != path.npos;
    if (!needed) continue;
    SCOPED_TRACE(path);
    std::filesystem::remove(path);
    ExpectDamagedAndLeftAsItIs();
    std::ofstream(path, std::ios::binary) << bytes;
  }
  EXPECT_EQ(Converted().value(), 99);
}

TEST_F(RocksDbTest, AFlippedBitIsDamage) {
  Write(2000);
  for (auto [path, bytes] : Files()) {
    if (!path.ends_with(".sst") || bytes.size() < 100'000) continue;
    bytes[bytes.size() / 2] ^= 1;
    std::ofstream(path, std::ios::binary) << bytes;
  }
  EXPECT_EQ(OpenOldSet(set_).value()->Verify().code(), StatusCode::kDataLoss);
  ExpectDamagedAndLeftAsItIs();
}

// Otherwise a conversion would publish a part of the store.
TEST_F(RocksDbTest, ACursorReportsATableThatItCannotRead) {
  WriteOneLevel();
  auto parts = OpenOldSet(set_).value()->Parts().value();
  ASSERT_EQ(parts.size(), 2u);
  std::ranges::sort(parts, {}, &mvcc::SortedFiles::Part::name);
  std::fstream(parts[1].name, std::ios::in | std::ios::out | std::ios::binary).seekp(100)
      << "damage";
  {
    const auto files = OpenOldSet(set_).value();
    const auto cursor = files->NewCursor(mvcc::Family::kLatest);
    int keys = 0;
    for (cursor->Seek(""); cursor->Valid(); cursor->Next()) ++keys;
    EXPECT_EQ(keys, 100);
    EXPECT_EQ(cursor->status().code(), StatusCode::kDataLoss) << cursor->status();
    // A mark of this damage is checked again by the name of the part.
    const std::string name = std::filesystem::path(parts[1].name).filename();
    EXPECT_NE(cursor->status().message().find("/db/" + name), std::string::npos);
    EXPECT_EQ(files->VerifyPart(parts[0]), OkStatus());
    EXPECT_EQ(files->VerifyPart(parts[1]).code(), StatusCode::kDataLoss);
  }
  EXPECT_EQ(Converted().status().code(), StatusCode::kDataLoss);
  EXPECT_TRUE(IsRocksDb(system_, set_).value());
}

TEST_F(RocksDbTest, WhatTheDiskCannotReadIsDamaged) {
  Write(2000);
  const auto files = OpenRocksDbFiles(system_, set_).value();
  ASSERT_EQ(files->Verify(), OkStatus());
  ASSERT_NO_FATAL_FAILURE(BreakTables());
  const auto cursor = files->NewCursor(mvcc::Family::kLatest);
  for (cursor->Seek(""); cursor->Valid();) cursor->Next();
  EXPECT_EQ(cursor->status().code(), StatusCode::kDataLoss) << cursor->status();
}

TEST_F(RocksDbTest, ADatabaseThatWasNeverFinishedIsEmpty) {
  Write(0, {"versions", "default"});
  EXPECT_EQ(Converted().value(), 0);
}

TEST_F(RocksDbTest, ADatabaseWithDataThatLacksAFamilyIsDamaged) {
  Write(100, {"versions", "default"});
  ExpectDamagedAndLeftAsItIs();
}

}  // namespace
}  // namespace cairn::convert::rocksdb_files_test
