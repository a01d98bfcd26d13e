#include "src/store/mvcc/tables/stored_file.h"

#include <algorithm>
#include <utility>

#include "src/base/checksum.h"
#include "src/base/mutation.h"
#include "src/base/wire.h"
#include "src/env/disk_reads.h"
#include "src/store/mvcc/tables/table_files.h"

namespace cairn::mvcc::tables {
namespace {

constexpr std::string_view kTableSuffix = ".table", kValuesSuffix = ".values";
constexpr size_t kBufferBytes = 256 << 10;  // stays in the processor's cache
// Writeback begins after this much, so that no burst of dirty pages delays a sync of the log.
constexpr uint64_t kWritebackBytes = 1 << 20;
// Enough for a segment of the log, a flush of deletions and the rewriting of a table.
constexpr uint64_t kMostReserveBytes = 256 << 20;

// The seed tells a piece from one that belongs to another file or place.
uint64_t PieceChecksum(std::string_view contents, uint64_t file, uint64_t offset) {
  return Checksum(contents, (file << 32) + offset);
}

Result<std::unique_ptr<env::BulkFile>> OpenStored(const Site& site, const std::string& path,
                                                  env::OpenMode mode) {
  return env::BulkFiles::Of(site.system).OpenBulk(path, mode, env::Caching::kCached);
}

}  // namespace

std::string FileName(uint64_t number, FileKind kind) {
  std::string name = std::to_string(number);
  if (name.size() < 6) name.insert(0, 6 - name.size(), '0');
  return name.append(kind == FileKind::kTable ? kTableSuffix : kValuesSuffix);
}

bool IsStoredFileName(std::string_view name) {
  return name.ends_with(kTableSuffix) || name.ends_with(kValuesSuffix);
}

uint64_t FreeBytes(const Site& site) {
  const auto space = site.system.Space(site.folder);
  return space.ok() ? space->free_bytes : UINT64_MAX;
}

uint64_t ReserveBytes(uint64_t disk_bytes) { return std::min(disk_bytes / 10, kMostReserveBytes); }

uint64_t RoomBytesIn(env::FileSystem& system, const std::string& folder) {
  const auto space = system.Space(folder);
  // Some file systems report no size.
  if (!space.ok() || space->total_bytes == 0) return UINT64_MAX;
  return space->free_bytes - std::min(space->free_bytes, ReserveBytes(space->total_bytes));
}

Status Damaged(const std::string& path, std::string_view how) {
  return {StatusCode::kDataLoss, "store damaged: " + path + ": " + std::string(how)};
}

Status Inconsistent(const std::string& path, std::string_view how) {
  return Damaged(path, std::string(how) + ", " + std::string(kDespiteChecksums));
}

Status AsDamage(const std::string& path, const Status& error) {
  const bool damage =
      error.code() == StatusCode::kInternal || error.code() == StatusCode::kNotFound;
  return damage ? Damaged(path, error.message()) : error;
}

StoredFile::StoredFile(const Site& site, uint64_t number, FileKind kind, uint64_t bytes)
    : site_(site),
      number_(number),
      bytes_(bytes),
      id_(site.options.table_cache->next_file_id++),
      path_(site.folder + "/" + FileName(number, kind)) {}

StoredFile::~StoredFile() {
  if (const std::unique_ptr<env::BulkFile> file(kept_); file != nullptr) {
    ++site_.options.table_cache->free_descriptors;
  }
}

Status StoredFile::CheckSize() const {
  const auto file = OpenStored(site_, path_, env::OpenMode::kRead);
  const Result<uint64_t> size = file.ok() ? (*file)->Size() : file.status();
  if (!size.ok()) return AsDamage(path_, size.status());
  if (*size == bytes_) return OkStatus();
  return Damaged(path_,
                 "it has " + std::to_string(*size) + " bytes, not " + std::to_string(bytes_));
}

Status StoredFile::CheckPlace(Place place) const {
  if (place.offset <= bytes_ && place.bytes <= bytes_ &&
      place.with_checksum() <= bytes_ - place.offset) {
    return OkStatus();
  }
  return Inconsistent(path_,
                      "the piece at " + std::to_string(place.offset) + " goes beyond the end");
}

Status StoredFile::ReadUnchecked(uint64_t offset, std::span<char> into, Wait wait) const {
  env::BulkFile* file = kept_;
  std::unique_ptr<env::BulkFile> own;
  if (file == nullptr) {
    auto opened = OpenStored(site_, path_, env::OpenMode::kRead);
    if (!opened.ok()) return AsDamage(path_, opened.status());
    own = *std::move(opened);
    file = own.get();
    std::atomic<int>& free = site_.options.table_cache->free_descriptors;
    if (env::BulkFile* none = nullptr; --free >= 0 && kept_.compare_exchange_strong(none, file)) {
      file = own.release();
    } else {
      ++free;
    }
  }
  if (wait == Wait::kNo) {
    return file->ReadCached(offset, into) ? OkStatus() : Status(StatusCode::kUnavailable, {});
  }
  return ReadFrom(*file, offset, into);
}

Status StoredFile::ReadFrom(env::File& file, uint64_t offset, std::span<char> into) const {
  const Result<size_t> read = env::ReadRepeatedly(file, offset, into);
  if (!read.ok()) return AsDamage(path_, read.status());
  return *read == into.size() ? OkStatus() : Damaged(path_, "it is cut short");
}

Status StoredFile::Check(Place place, const char* read) const {
  const uint64_t noted = WireReader({read + place.bytes, Place::kChecksumBytes}).U64();
  if (noted == PieceChecksum({read, place.bytes}, number_, place.offset)) return OkStatus();
  if (MUTATION("table-checksum-ignored")) return OkStatus();
  return Damaged(path_, "the piece at " + std::to_string(place.offset) + " has a wrong checksum");
}

Status StoredFile::Read(Place place, Wait wait, std::string* to) const {
  if (Status s = CheckPlace(place); !s.ok()) return s;
  to->resize(place.with_checksum());
  if (Status s = ReadUnchecked(place.offset, *to, wait); !s.ok()) return s;
  Status checked = Check(place, to->data());
  to->resize(place.bytes);
  return checked;
}

Result<SharedBuffer> StoredFile::ReadBlock(Place place, Wait wait) const {
  if (Status s = CheckPlace(place); !s.ok()) return s;
  BlockCache& cache = site_.options.table_cache->cache;
  // With its size in the key, no index can make a block seem longer than its buffer.
  const uint64_t key = place.offset ^ place.bytes << 40;
  const bool small = place.with_checksum() <= BlockCache::kSlotBytes;
  if (SharedBuffer found = small ? cache.Find(id_, key) : nullptr) return found;
  auto block = std::make_shared_for_overwrite<char[]>(place.with_checksum());
  Status read = ReadUnchecked(place.offset, {block.get(), place.with_checksum()}, wait);
  if (read.ok()) read = Check(place, block.get());
  if (!read.ok()) return read;
  if (small) cache.Add(id_, key, block);
  return SharedBuffer(std::move(block));
}

Status StoredFile::Verify() const {
  if (Status s = CheckSize(); !s.ok()) return s;
  env::UncachedFiles disk(site_.system);
  if (Status s = VerifyThrough(disk); !s.ok()) return s;
  // A bit may flip in the page cache too, and then fails every reader.
  return VerifyThrough(site_.system);
}

Status StoredFile::VerifyThrough(env::FileSystem& system) const {
  // A scrub reads cold files too, which must not keep the descriptors.
  const auto file = system.Open(path_, env::OpenMode::kRead);
  if (!file.ok()) return AsDamage(path_, file.status());
  std::string buffer;
  uint64_t buffer_at = 0;
  const auto load = [&](uint64_t offset, uint64_t bytes) {
    if (offset + bytes <= buffer_at + buffer.size()) return OkStatus();
    buffer_at = offset;
    buffer.resize(std::max(bytes, std::min<uint64_t>(kBufferBytes, bytes_ - offset)));
    return ReadFrom(**file, offset, buffer);
  };
  for (uint64_t at = 0; at < bytes_;) {
    if (Status s = load(at, Place::kLengthBytes); !s.ok()) return s;
    const uint32_t length = WireReader(std::string_view(buffer).substr(at - buffer_at)).U32();
    const Place place{at + Place::kLengthBytes, length};
    if (!CheckPlace(place).ok()) {
      return Damaged(path_, "the piece at " + std::to_string(place.offset) + " has a wrong length");
    }
    Status s = load(place.offset, place.with_checksum());
    if (s.ok()) s = Check(place, &buffer[place.offset - buffer_at]);
    if (!s.ok()) return s;
    at += place.on_disk();
  }
  return OkStatus();
}

FileWriter::FileWriter(const Site& site, uint64_t number, FileKind kind)
    : site_(site), number_(number), kind_(kind), path_(site.folder + "/" + FileName(number, kind)) {
  auto file = OpenStored(site, path_, env::OpenMode::kCreateNew);
  status_ = file.status();
  if (file.ok()) file_ = *std::move(file);
}

Place FileWriter::Append(std::string_view contents) {
  CHECK_LE(contents.size(), UINT32_MAX);
  const Place place{bytes() + Place::kLengthBytes, contents.size()};
  WireWriter w(&buffer_);
  w.U32(static_cast<uint32_t>(contents.size()));
  w.Bytes(contents);
  w.U64(PieceChecksum(contents, number_, place.offset));
  if (buffer_.size() >= kBufferBytes) WriteBuffer();
  return place;
}

void FileWriter::WriteBuffer() {
  if (status_.ok()) status_ = file_->WriteAt(written_, buffer_);
  written_ += buffer_.size();
  buffer_.clear();
  // A page that is not full yet would be written twice.
  const uint64_t end = written_ / kWritebackBytes * kWritebackBytes;
  if (!status_.ok() || end == written_back_) return;
  file_->StartWriteback(written_back_, end - written_back_);
  written_back_ = end;
}

Result<std::shared_ptr<const StoredFile>> FileWriter::Finish() {
  if (!buffer_.empty()) WriteBuffer();
  if (status_.ok() && !MUTATION("table-not-synced")) status_ = file_->Sync();
  if (!status_.ok()) return status_;
  return std::make_shared<const StoredFile>(site_, number_, kind_, written_);
}

}  // namespace cairn::mvcc::tables
