#include "src/library/node/sealed_file.h"

#include <algorithm>
#include <utility>

#include "src/base/running_checksum.h"
#include "src/base/wire.h"

namespace cairn::node {
namespace {

constexpr size_t kSealBytes = 12;
constexpr size_t kChecksumBytes = 8;
constexpr uint64_t kBufferBytes = 64 << 10;
// A sync of the log may have to wait for all that is unsynced on its disk.
constexpr uint64_t kBytesBetweenSyncs = 4 << 20;

class SealedWriter final : public std::streambuf {
 public:
  SealedWriter(env::File& file, const std::atomic<bool>* cancelled)
      : file_(file), cancelled_(cancelled) {
    setp(buffer_.get(), buffer_.get() + kBufferBytes);
  }

  const Status& status() const { return status_; }

  Result<uint64_t> Finish() {
    if (!Drain()) return status_;
    std::string end;
    WireWriter(&end).U64(checksum_.value());
    if (Status s = file_.WriteAt(written_, end); !s.ok()) return s;
    if (Status s = file_.Sync(); !s.ok()) return s;
    return written_ + end.size();
  }

 private:
  bool Drain() {
    if (status_.ok() && cancelled_ != nullptr && *cancelled_) {
      status_ = {StatusCode::kCancelled, "the file is not needed any more"};
    }
    const std::string_view bytes(pbase(), pptr());
    if (status_.ok()) status_ = file_.WriteAt(written_, bytes);
    if (!status_.ok()) return false;
    checksum_.Add(bytes);
    written_ += bytes.size();
    setp(pbase(), epptr());
    if (written_ - synced_ >= kBytesBetweenSyncs) {
      synced_ = written_;
      status_ = file_.Sync();
    }
    return status_.ok();
  }

  int_type overflow(int_type next) override {
    if (!Drain()) return traits_type::eof();
    return next == traits_type::eof() ? 0 : sputc(traits_type::to_char_type(next));
  }

  env::File& file_;
  const std::atomic<bool>* const cancelled_;
  const std::unique_ptr<char[]> buffer_ = std::make_unique_for_overwrite<char[]>(kBufferBytes);
  RunningChecksum checksum_;
  uint64_t written_ = 0, synced_ = 0;
  Status status_;
};

}  // namespace

Status Damaged(const std::string& path) { return {StatusCode::kDataLoss, path + " is damaged"}; }

Result<uint64_t> WriteSealed(env::FileSystem& files, const std::string& path, Seal seal,
                             absl::FunctionRef<Status(std::streambuf&)> write_body,
                             const std::atomic<bool>* cancelled) {
  const std::string beside = path + ".new";
  const auto file = files.Open(beside, env::OpenMode::kCreate);
  if (!file.ok()) return file.status();
  if (Status s = (*file)->Truncate(0); !s.ok()) return s;
  SealedWriter writer(**file, cancelled);
  std::string head(seal.magic);
  WireWriter(&head).U32(seal.version);
  writer.sputn(head.data(), std::ssize(head));
  if (Status s = write_body(writer); !s.ok()) return writer.status().ok() ? s : writer.status();
  const Result<uint64_t> bytes = writer.Finish();
  if (!bytes.ok()) return bytes;
  if (Status s = files.Rename(beside, path); !s.ok()) return s;
  if (Status s = files.SyncDirectory(env::ParentOf(path)); !s.ok()) return s;
  return bytes;
}

Status WriteSealed(env::FileSystem& files, const std::string& path, Seal seal,
                   std::string_view body) {
  const auto write = [&](std::streambuf& to) {
    to.sputn(body.data(), std::ssize(body));
    return OkStatus();
  };
  return WriteSealed(files, path, seal, write).status();
}

Result<std::unique_ptr<SealedReader>> SealedReader::Open(env::FileSystem& files,
                                                         const std::string& path, Seal newest) {
  auto file = files.Open(path, env::OpenMode::kRead);
  if (!file.ok()) return file.status();
  const auto size = (*file)->Size();
  if (!size.ok()) return size.status();
  if (*size < kSealBytes + kChecksumBytes) return Damaged(path);
  auto reader = std::make_unique<SealedReader>(path, *std::move(file), *size);
  if (Status s = reader->Verify(newest); !s.ok()) return s;
  return reader;
}

SealedReader::SealedReader(std::string path, std::unique_ptr<env::File> file, uint64_t size)
    : path_(std::move(path)),
      file_(std::move(file)),
      size_(size),
      end_(size - kChecksumBytes),
      buffer_(std::min(size, kBufferBytes), '\0') {}

Status SealedReader::Verify(Seal newest) {
  RunningChecksum checksum;
  std::string head;
  while (underflow() != traits_type::eof()) {
    if (head.empty()) head.assign(gptr(), kSealBytes);
    checksum.Add({gptr(), egptr()});
  }
  if (!status_.ok()) return status_;
  setg(nullptr, nullptr, nullptr);
  at_ = kSealBytes;
  std::string end(kChecksumBytes, '\0');
  if (Status s = ReadAt(end_, end); !s.ok()) return s;
  WireReader from(head);
  if (WireReader(end).U64() != checksum.value() ||
      from.Bytes(newest.magic.size()) != newest.magic) {
    return Damaged(path_);
  }
  version_ = from.U32();
  if (version_ >= 1 && version_ <= newest.version) return OkStatus();
  return {StatusCode::kInvalidArgument, path_ + " has format " + std::to_string(version_) +
                                            ": use the later library that wrote it"};
}

Status SealedReader::ReadAt(uint64_t offset, std::span<char> into) {
  const Result<size_t> got = file_->ReadAt(offset, into);
  return got.ok() && *got < into.size() ? Damaged(path_) : got.status();
}

Result<std::string> SealedReader::Peek(uint64_t most) {
  std::string bytes(std::min(most, left()), '\0');
  if (Status s = ReadAt(at_, bytes); !s.ok()) return s;
  return bytes;
}

SealedReader::int_type SealedReader::underflow() {
  const std::span<char> piece(buffer_.data(), std::min<uint64_t>(buffer_.size(), left()));
  if (status_.ok() && !piece.empty()) status_ = ReadAt(at_, piece);
  if (!status_.ok() || piece.empty()) return traits_type::eof();
  at_ += piece.size();
  setg(piece.data(), piece.data(), piece.data() + piece.size());
  return traits_type::to_int_type(piece.front());
}

}  // namespace cairn::node
