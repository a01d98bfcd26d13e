// The files of a set, apart from its manifest. Each is written once, as a sequence of pieces with
// checksums: blocks, an index, a filter or large values.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "src/env/bulk_file.h"
#include "src/store/mvcc/files/sorted_files.h"
#include "src/store/mvcc/tables/options.h"
#include "src/store/mvcc/tables/table_cache.h"

namespace cairn::mvcc::tables {

// The contents of a piece. Its length comes before them, and its checksum behind.
struct Place {
  static constexpr uint64_t kLengthBytes = 4, kChecksumBytes = 8;
  uint64_t offset = 0, bytes = 0;

  uint64_t with_checksum() const { return bytes + kChecksumBytes; }
  uint64_t on_disk() const { return kLengthBytes + with_checksum(); }
};

enum class FileKind : uint8_t { kTable, kValues };
std::string FileName(uint64_t number, FileKind kind);
bool IsStoredFileName(std::string_view name);

// The folder with the files of one set.
struct Site {
  env::FileSystem& system;
  std::string folder;
  Options options;
};

// Of its disk. UINT64_MAX if that is not known.
uint64_t FreeBytes(const Site& site);
// See SortedFiles.
uint64_t RoomBytesIn(env::FileSystem& system, const std::string& folder);
// What a member keeps free on a disk of this size.
uint64_t ReserveBytes(uint64_t disk_bytes);

// DataLoss, with the path.
Status Damaged(const std::string& path, std::string_view how);
// The same for contents that have their checksums and make no sense.
Status Inconsistent(const std::string& path, std::string_view how);
// A file that is missing or that the disk cannot read is damaged. Other errors stay as they are.
Status AsDamage(const std::string& path, const Status& error);

// Any thread may read it.
class StoredFile {
 public:
  // `site` outlives it.
  StoredFile(const Site& site, uint64_t number, FileKind kind, uint64_t bytes);
  StoredFile(const StoredFile&) = delete;
  StoredFile& operator=(const StoredFile&) = delete;
  ~StoredFile();

  uint64_t number() const { return number_; }
  uint64_t bytes() const { return bytes_; }
  const std::string& path() const { return path_; }
  std::string_view name() const { return std::string_view(path_).substr(site_.folder.size() + 1); }
  IndexCache& indexes() const { return site_.options.table_cache->indexes; }
  // Ok if the file exists and has its size.
  Status CheckSize() const;
  // Ok if the place lies inside the file.
  Status CheckPlace(Place place) const;

  // Reads and checks a piece.
  Status Read(Place place, Wait wait, std::string* to) const;
  // The same through the cache. The buffer begins with the contents.
  Result<SharedBuffer> ReadBlock(Place place, Wait wait) const;
  // Reads bytes without a check. Check takes those of a piece's contents and checksum.
  Status ReadUnchecked(uint64_t offset, std::span<char> into, Wait wait) const;
  Status Check(Place place, const char* read) const;
  // Reads and checks all pieces, as readers get them and as the disk has them.
  Status Verify() const;

 private:
  Status ReadFrom(env::File& file, uint64_t offset, std::span<char> into) const;
  Status VerifyThrough(env::FileSystem& system) const;

  const Site& site_;
  const uint64_t number_, bytes_, id_;
  const std::string path_;
  mutable std::atomic<env::BulkFile*> kept_ = nullptr;  // owned, if there was a free descriptor
};

// After an error nothing more is written, and Finish returns it.
class FileWriter {
 public:
  FileWriter(const Site& site, uint64_t number, FileKind kind);
  uint64_t number() const { return number_; }
  uint64_t bytes() const { return written_ + buffer_.size(); }
  const std::string& path() const { return path_; }
  const Status& status() const { return status_; }

  Place Append(std::string_view contents);
  // Makes the contents durable, but not the name.
  Result<std::shared_ptr<const StoredFile>> Finish();

 private:
  void WriteBuffer();

  const Site& site_;
  const uint64_t number_;
  const FileKind kind_;
  const std::string path_;
  std::unique_ptr<env::BulkFile> file_;
  std::string buffer_;
  uint64_t written_ = 0, written_back_ = 0;
  Status status_;
};

}  // namespace cairn::mvcc::tables
