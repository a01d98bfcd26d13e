#include "src/services/s3/protocol/ranges.h"

#include "src/services/s3/protocol/encoding.h"

namespace cairn::s3 {
namespace {

// An empty text is no number. One that is too large lies beyond every object.
bool ReadRangeEnd(std::string_view text, std::optional<uint64_t>* end) {
  if (text.find_first_not_of("0123456789") != std::string_view::npos) return false;
  if (!text.empty()) *end = ParseNumber(text).value_or(INT64_MAX);
  return true;
}

}  // namespace

std::optional<RangeHeader> ParseRange(std::string_view text) {
  constexpr std::string_view kUnit = "bytes=";
  if (!text.starts_with(kUnit)) return std::nullopt;
  text.remove_prefix(kUnit.size());
  const size_t dash = text.find('-');
  RangeHeader range;
  if (dash == std::string_view::npos || !ReadRangeEnd(text.substr(0, dash), &range.first) ||
      !ReadRangeEnd(text.substr(dash + 1), &range.last)) {
    return std::nullopt;
  }
  if (range.first ? range.last && *range.last < *range.first : !range.last) return std::nullopt;
  return range;
}

std::string ContentRange(std::optional<ByteRange> range, uint64_t size) {
  if (!range) return "bytes */" + std::to_string(size);
  return "bytes " + std::to_string(range->offset) + "-" +
         std::to_string(range->offset + range->length - 1) + "/" + std::to_string(size);
}

}  // namespace cairn::s3
