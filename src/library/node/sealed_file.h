// Sealed files: a magic, a version, a body of any size and a checksum
// (docs/reference/formats/disk.md#ready-node). All calls block, and need one small buffer.
#pragma once

#include <absl/functional/function_ref.h>

#include <atomic>
#include <memory>
#include <streambuf>
#include <string>
#include <string_view>

#include "src/env/file.h"

namespace cairn::node {

struct Seal {
  std::string_view magic;  // 8 bytes
  uint32_t version = 1;
};

Status Damaged(const std::string& path);

// Replaces `path` atomically, and returns the file's size. Once the disk has failed or `cancelled`
// is set, the buffer takes no more bytes. That error then comes before the one of `write_body`.
Result<uint64_t> WriteSealed(env::FileSystem& files, const std::string& path, Seal seal,
                             absl::FunctionRef<Status(std::streambuf&)> write_body,
                             const std::atomic<bool>* cancelled = nullptr);
Status WriteSealed(env::FileSystem& files, const std::string& path, Seal seal,
                   std::string_view body);

// Reads the body of a verified file, from front to back.
class SealedReader final : public std::streambuf {
 public:
  // Reads the whole file once. DataLoss: it is damaged. InvalidArgument: its version is above that
  // of `newest`.
  static Result<std::unique_ptr<SealedReader>> Open(env::FileSystem& files, const std::string& path,
                                                    Seal newest);
  SealedReader(std::string path, std::unique_ptr<env::File> file, uint64_t size);  // for Open

  uint32_t version() const { return version_; }
  uint64_t file_bytes() const { return size_; }
  // These three are for the time before the first read as a stream.
  uint64_t left() const { return end_ - at_; }
  Result<std::string> Peek(uint64_t most);
  void Skip(uint64_t bytes) { at_ += bytes; }
  // Not Ok: the stream has ended early, because of the disk.
  const Status& status() const { return status_; }

 private:
  Status Verify(Seal newest);
  Status ReadAt(uint64_t offset, std::span<char> into);
  int_type underflow() override;

  const std::string path_;
  const std::unique_ptr<env::File> file_;
  const uint64_t size_;
  uint32_t version_ = 0;
  uint64_t at_ = 0, end_ = 0;  // the body that is not in the buffer yet
  std::string buffer_;
  Status status_;
};

}  // namespace cairn::node
