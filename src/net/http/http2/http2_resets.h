// Http2Resets: finds the streams that a client resets within one read, before nghttp2 parses it. A
// request and its reset arrive together if the server has stood still while the client gave up.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

namespace cairn::http {

class Http2Resets {
 public:
  // Must get all bytes of the connection. It only reads the frames' headers.
  void Scan(std::string_view bytes) {
    streams_.clear();
    while (skip_ < bytes.size()) {
      bytes.remove_prefix(skip_);
      const size_t part = bytes.copy(header_.data() + filled_, header_.size() - filled_);
      skip_ = part;
      filled_ += part;
      if (filled_ < header_.size()) break;
      filled_ = 0;
      skip_ += Number(0, 3);
      if (header_[3] == kResetFrame) streams_.push_back(Number(5, 4) & INT32_MAX);
    }
    skip_ -= bytes.size();
    std::ranges::sort(streams_);
  }
  // Whether the last bytes reset this stream.
  bool Has(int32_t stream) const {
    return std::ranges::binary_search(streams_, static_cast<uint32_t>(stream));
  }

 private:
  static constexpr char kResetFrame = 3;

  uint32_t Number(size_t at, size_t size) const {
    uint32_t number = 0;
    for (size_t i = at; i < at + size; ++i) number = number << 8 | static_cast<uint8_t>(header_[i]);
    return number;
  }

  size_t skip_ = 24;  // the bytes before the next header; first the client's preface
  std::array<char, 9> header_ = {};
  size_t filled_ = 0;
  std::vector<uint32_t> streams_;
};

}  // namespace cairn::http
