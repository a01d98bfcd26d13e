// FileWindow: small reads of a file that mostly move forward, from a buffer.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/env/file.h"

namespace cairn::zookeeper {

class FileWindow {
 public:
  // `file` must outlive it.
  explicit FileWindow(env::File& file) : file_(file) {
    const Result<uint64_t> size = file.Size();
    status_ = size.status();
    if (size.ok()) size_ = *size;
  }

  // Valid until the next call. Fewer bytes only at the end of the file, and none after an error.
  std::string_view At(uint64_t offset, size_t bytes) {
    if (!status_.ok() || offset >= size_) return {};
    if (offset < begin_ || std::min(offset + bytes, size_) > begin_ + buffer_.size()) {
      // Twice as much, so that long reads at close offsets do not each read anew.
      Read(offset, std::min<uint64_t>(std::max(2 * bytes, kLeastRead), size_ - offset));
    }
    return std::string_view(buffer_).substr(offset - begin_, bytes);
  }
  const Status& status() const { return status_; }

 private:
  static constexpr size_t kLeastRead = 256 << 10;

  void Read(uint64_t offset, size_t bytes) {
    begin_ = offset;
    buffer_.resize(bytes);
    const Result<size_t> read = file_.ReadAt(offset, buffer_);
    status_ = read.status();
    buffer_.resize(read.ok() ? *read : 0);
  }

  env::File& file_;
  uint64_t size_ = 0;
  uint64_t begin_ = 0;  // of the buffer
  std::string buffer_;
  Status status_;
};

}  // namespace cairn::zookeeper
