// Ranges of an object's bytes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace cairn::s3 {

struct ByteRange {
  uint64_t offset = 0;
  uint64_t length = 0;
};

// "bytes=a-b" has both numbers, "bytes=a-" only `first`, and "bytes=-n" only `last`, which is n.
struct RangeHeader {
  std::optional<uint64_t> first = {};
  std::optional<uint64_t> last = {};
};

// nullopt: malformed, or several ranges. A GET then returns the whole object.
std::optional<RangeHeader> ParseRange(std::string_view text);
// "bytes 0-9/100". Without a range it is "bytes */100", for status 416.
std::string ContentRange(std::optional<ByteRange> range, uint64_t size);

}  // namespace cairn::s3
