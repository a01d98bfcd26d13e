#include "src/env/disk_reads.h"

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

#include "src/base/mutation.h"

namespace cairn::env {
namespace {

constexpr int kReadAttempts = 3;
constexpr uint64_t kMostDirectBytes = 1 << 20;  // in one read

uint64_t WholeBlocks(uint64_t bytes) {
  return (bytes + kDirectAlignment - 1) / kDirectAlignment * kDirectAlignment;
}

class UncachedFile final : public File, public DirectReads {
 public:
  UncachedFile(std::unique_ptr<BulkFile> file, uint64_t ahead_bytes)
      : file_(std::move(file)), ahead_bytes_(ahead_bytes) {}

  Result<size_t> ReadAt(uint64_t offset, std::span<char> into) override {
    size_t done = 0;
    while (done < into.size()) {
      const uint64_t at = offset + done;
      if (!pieces_[last_].Covers(at)) last_ = 1 - last_;
      Piece& piece = pieces_[last_];
      if (!piece.Covers(at)) {
        const uint64_t wanted = into.size() - done;
        Status s = Load(piece, at, std::max(wanted, ahead_bytes_));
        // The bad block may be one that nobody has asked for.
        if (!s.ok() && wanted < ahead_bytes_) s = Load(piece, at, wanted);
        if (!s.ok()) return s;
      }
      if (at >= piece.at + piece.bytes.size()) break;
      done += piece.bytes.copy(into.data() + done, into.size() - done, at - piece.at);
    }
    return done;
  }
  Status WriteAt(uint64_t offset, std::span<const std::string_view> pieces) override {
    return file_->WriteAt(offset, pieces);
  }
  Status Sync() override { return file_->Sync(); }
  Status Allocate(uint64_t size) override { return file_->Allocate(size); }
  Status Truncate(uint64_t size) override { return file_->Truncate(size); }
  Result<uint64_t> Size() override { return file_->Size(); }
  bool WereDirect() const override { return Proven(*file_); }

 private:
  struct Piece {
    bool Covers(uint64_t offset) const { return offset >= at && offset - at < asked; }

    uint64_t at = 0, asked = 0;
    std::string_view bytes;  // in `memory`; fewer than were asked at the file's end
    std::string memory;
  };

  Status Load(Piece& piece, uint64_t offset, uint64_t bytes) {
    piece.at = offset / kDirectAlignment * kDirectAlignment;
    piece.asked = 0;
    const size_t length = std::min(WholeBlocks(offset - piece.at + bytes), kMostDirectBytes);
    size_t room = length + kDirectAlignment;
    if (piece.memory.size() < room) piece.memory.resize(room);
    void* memory = piece.memory.data();
    char* const aligned = static_cast<char*>(std::align(kDirectAlignment, length, memory, room));
    const Result<size_t> read = file_->ReadAt(piece.at, {aligned, length});
    if (!read.ok()) return read.status();
    piece.asked = length;
    piece.bytes = {aligned, *read};
    return OkStatus();
  }

  const std::unique_ptr<BulkFile> file_;
  const uint64_t ahead_bytes_;
  std::array<Piece, 2> pieces_;  // a segment of the log is read in two places by turns
  size_t last_ = 0;              // the one that was used last
};

}  // namespace

Result<size_t> ReadRepeatedly(File& file, uint64_t offset, std::span<char> into) {
  for (int attempt = 1;; ++attempt) {
    Result<size_t> read = file.ReadAt(offset, into);
    if (read.ok() || read.status().code() != StatusCode::kInternal) return read;
    if (attempt == kReadAttempts || MUTATION("read-not-repeated")) return read;
  }
}

Status ProbeDisk(FileSystem& files, const std::string& folder) {
  const std::string path = folder + "/probe";
  const auto file = files.Open(path, OpenMode::kCreate);
  if (!file.ok()) return file.status();
  Status s = (*file)->WriteAt(0, std::string(kDirectAlignment, 'p'));
  if (s.ok()) s = (*file)->Sync();
  UncachedFiles disk(files);
  if (s.ok()) s = ReadWholeFile(disk, path).status();
  (void)files.Remove(path);  // the next probe uses what is left
  return s;
}

Result<std::unique_ptr<File>> UncachedFiles::Open(const std::string& path, OpenMode mode) {
  auto* const bulk = dynamic_cast<BulkFiles*>(&inner());
  if (mode != OpenMode::kRead || bulk == nullptr) return inner().Open(path, mode);
  auto file = bulk->OpenBulk(path, mode, Caching::kDirect);
  if (!file.ok()) return file.status();
  return std::unique_ptr<File>(std::make_unique<UncachedFile>(*std::move(file), ahead_bytes_));
}

}  // namespace cairn::env
