#include "src/services/jobs/core/keys.h"

#include <algorithm>
#include <optional>

#include "src/base/wire.h"

namespace cairn::jobs {
namespace {

// Java's hash, over signed bytes. Four at a time shorten the chain of multiplications.
uint32_t JavaHash(uint32_t hash, std::string_view bytes) {
  const auto at = [&](size_t i) {
    return static_cast<uint32_t>(int{static_cast<int8_t>(bytes[i])});
  };
  size_t i = 0;
  for (; i + 4 <= bytes.size(); i += 4) {
    hash = 31 * 31 * 31 * 31 * hash +
           (31 * 31 * 31 * at(i) + 31 * 31 * at(i + 1) + 31 * at(i + 2) + at(i + 3));
  }
  for (; i < bytes.size(); ++i) hash = 31 * hash + at(i);
  return hash;
}

// Takes one character off UTF-8. The longest start of a broken one counts as U+FFFD.
uint32_t TakeCodePoint(std::string_view& text) {
  const auto lead = static_cast<uint8_t>(text[0]);
  text.remove_prefix(1);
  if (lead < 0x80) return lead;
  if (lead < 0xc2 || lead > 0xf4) return 0xfffd;
  const int more = lead < 0xe0 ? 1 : lead < 0xf0 ? 2 : 3;
  uint32_t character = lead & (0x3fu >> more);
  // These bounds leave out overlong forms, surrogates and all above U+10FFFF.
  int low = lead == 0xe0 ? 0xa0 : lead == 0xf0 ? 0x90 : 0x80;
  int high = lead == 0xed ? 0x9f : lead == 0xf4 ? 0x8f : 0xbf;
  for (int i = 0; i < more; ++i, low = 0x80, high = 0xbf) {
    const int next = text.empty() ? 0 : static_cast<uint8_t>(text[0]);
    if (next < low || next > high) return 0xfffd;
    character = character << 6 | (next & 0x3f);
    text.remove_prefix(1);
  }
  return character;
}

uint32_t Utf16Hash(std::string_view text) {
  uint32_t hash = 0;
  while (!text.empty()) {
    uint32_t unit = TakeCodePoint(text);
    if (unit > 0xffff) {
      hash = 31 * hash + 0xd800 + ((unit - 0x10000) >> 10);
      unit = 0xdc00 + (unit & 0x3ff);
    }
    hash = 31 * hash + unit;
  }
  return hash;
}

// npos if the key has fewer fields.
size_t FieldStart(std::string_view key, std::string_view separator, uint32_t field) {
  size_t start = 0;
  for (; field > 1; --field) {
    start = key.find(separator, start);
    if (start == std::string_view::npos) break;
    start += separator.size();
  }
  return start;
}

// As in Hadoop, a count of bytes may run past the end of its field.
std::optional<std::string_view> RangeOfKey(std::string_view key, std::string_view separator,
                                           const KeyRange& range) {
  const size_t first = FieldStart(key, separator, range.first_field);
  if (first == std::string_view::npos || first + range.first_byte > key.size()) return std::nullopt;
  const size_t begin = first + range.first_byte - 1;
  size_t end = std::string_view::npos;
  if (range.last_field > 0) end = FieldStart(key, separator, range.last_field);
  if (end != std::string_view::npos) {
    end = range.last_byte > 0 ? end + range.last_byte : key.find(separator, end);
  }
  return key.substr(begin, std::max(begin, end) - begin);
}

void InvertFrom(size_t start, Buffer& bytes) {
  for (size_t i = start; i < bytes.size(); ++i)
    bytes.data()[i] = static_cast<char>(~bytes.data()[i]);
}

std::string_view TakeDigits(std::string_view& text) {
  size_t count = 0;
  while (count < text.size() && text[count] >= '0' && text[count] <= '9') ++count;
  const std::string_view digits = text.substr(0, count);
  text.remove_prefix(count);
  return digits;
}

// The sign, the number of digits before the point, and all digits that matter.
void AppendNumber(std::string_view text, Buffer& to) {
  const bool negative = text.starts_with('-');
  if (negative) text.remove_prefix(1);
  // Text that is no number counts as zero. Hadoop orders such zeros by their first byte.
  const char first = negative || text.empty() || text[0] == '.' ? '0' : text[0];
  std::string_view whole = TakeDigits(text);
  std::string_view fraction;
  if (text.starts_with('.')) {
    text.remove_prefix(1);
    fraction = TakeDigits(text);
  }
  while (whole.starts_with('0')) whole.remove_prefix(1);
  while (fraction.ends_with('0')) fraction.remove_suffix(1);
  if (whole.empty() && fraction.empty()) {
    to.Append('\2');
    to.Append(first);
    return;
  }
  to.Append(negative ? '\1' : '\3');
  const size_t start = to.size();
  size_t digits = whole.size();
  for (; digits >= 255; digits -= 255) to.Append('\xff');
  to.Append(static_cast<char>(digits));
  to.Append(whole);
  to.Append(fraction);
  to.Append('\0');
  if (negative) InvertFrom(start, to);
}

}  // namespace

uint32_t PartitionOf(const Spec& spec, std::string_view key) {
  if (spec.partitioner == Spec::Partitioner::kTotalOrder) {
    return static_cast<uint32_t>(std::upper_bound(spec.bounds.begin(), spec.bounds.end(), key) -
                                 spec.bounds.begin());
  }
  uint32_t hash = 0;
  if (spec.partitioner == Spec::Partitioner::kHash) {
    hash = JavaHash(1, key);
  } else if (spec.partition_ranges.empty()) {
    hash = Utf16Hash(key);
  } else {
    for (const KeyRange& range : spec.partition_ranges) {
      hash = JavaHash(hash, RangeOfKey(key, spec.key_field_separator, range).value_or(""));
    }
  }
  return (hash & 0x7fffffff) % spec.reducers;
}

void EncodeOrdered(const Spec& spec, KeyValue pair, Buffer& sort_key, Buffer& sort_value) {
  for (const KeyRange& range : spec.order) {
    const size_t start = sort_key.size();
    const std::optional<std::string_view> text =
        RangeOfKey(pair.key, spec.key_field_separator, range);
    if (!text) {
      sort_key.Append('\0');
    } else if (range.numeric) {
      AppendNumber(*text, sort_key);
    } else {
      sort_key.Append('\1');
      AppendTerminated(*text, sort_key);
    }
    if (range.reverse) InvertFrom(start, sort_key);
  }
  sort_value.AppendVarint(pair.key.size());
  sort_value.Append(pair.key);
  sort_value.Append(pair.value);
}

KeyValue DecodeOrdered(const SortRecord& record) {
  WireReader reader(record.value);
  const std::string_view key = reader.String();
  return {key, reader.rest()};
}

// A zero byte becomes 00 01, and the text ends with 00 00.
void AppendTerminated(std::string_view text, Buffer& to) {
  for (size_t zero; (zero = text.find('\0')) != std::string_view::npos;) {
    to.Append(text.substr(0, zero + 1));
    to.Append('\1');
    text.remove_prefix(zero + 1);
  }
  to.Append(text);
  to.Append('\0');
  to.Append('\0');
}

size_t ReadTerminated(std::string_view encoded, Buffer& text) {
  for (size_t at = 0;;) {
    const size_t zero = std::min(encoded.find('\0', at), encoded.size());
    text.Append(encoded.substr(at, zero - at));
    at = std::min(zero + 2, encoded.size());
    if (at < zero + 2 || encoded[zero + 1] == '\0') return at;
    text.Append('\0');
  }
}

}  // namespace cairn::jobs
