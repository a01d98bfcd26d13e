// Http2Resets: finds the streams that a client resets within one read, before it is parsed. A
// request and its reset arrive together if the server has stood still while the client gave up.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "src/net/http/frames/frames.h"

namespace cairn::http {

class Http2Resets {
 public:
  // Must get all bytes after the preface. It only reads the frames' headers.
  void Scan(std::string_view bytes) {
    streams_.clear();
    while (skip_ < bytes.size()) {
      bytes.remove_prefix(skip_);
      const char* whole = bytes.data();
      skip_ = h2::kFrameHeadBytes;
      if (filled_ > 0 || bytes.size() < skip_) {
        skip_ = bytes.copy(header_.data() + filled_, header_.size() - filled_);
        filled_ = (filled_ + skip_) % header_.size();
        if (filled_ > 0) break;
        whole = header_.data();
      }
      const h2::FrameHead head = h2::FrameHead::Read(whole);
      skip_ += head.size;
      if (head.type == h2::Type::kReset) streams_.push_back(head.stream);
    }
    skip_ -= bytes.size();
    std::ranges::sort(streams_);
  }
  // Whether the last bytes reset this stream.
  bool Has(int32_t stream) const {
    return std::ranges::binary_search(streams_, static_cast<uint32_t>(stream));
  }

 private:
  size_t skip_ = 0;  // the bytes before the next header
  std::array<char, h2::kFrameHeadBytes> header_ = {};
  size_t filled_ = 0;
  std::vector<uint32_t> streams_;
};

}  // namespace cairn::http
