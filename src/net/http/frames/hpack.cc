#include "src/net/http/frames/hpack.h"

#include <array>

namespace cairn::http::h2 {
namespace {

// The first bits of what a block holds (RFC 7541, section 6).
constexpr uint8_t kIndexed = 0x80, kInserted = 0x40, kSizeUpdate = 0x20;

// clang-format off
// RFC 7541, appendix A.
constexpr std::array<HeaderField, 61> kStaticTable = {{
    {":authority", ""}, {":method", "GET"}, {":method", "POST"}, {":path", "/"},
    {":path", "/index.html"}, {":scheme", "http"}, {":scheme", "https"}, {":status", "200"},
    {":status", "204"}, {":status", "206"}, {":status", "304"}, {":status", "400"},
    {":status", "404"}, {":status", "500"}, {"accept-charset", ""},
    {"accept-encoding", "gzip, deflate"}, {"accept-language", ""}, {"accept-ranges", ""},
    {"accept", ""}, {"access-control-allow-origin", ""}, {"age", ""}, {"allow", ""},
    {"authorization", ""}, {"cache-control", ""}, {"content-disposition", ""},
    {"content-encoding", ""}, {"content-language", ""}, {"content-length", ""},
    {"content-location", ""}, {"content-range", ""}, {"content-type", ""}, {"cookie", ""},
    {"date", ""}, {"etag", ""}, {"expect", ""}, {"expires", ""}, {"from", ""}, {"host", ""},
    {"if-match", ""}, {"if-modified-since", ""}, {"if-none-match", ""}, {"if-range", ""},
    {"if-unmodified-since", ""}, {"last-modified", ""}, {"link", ""}, {"location", ""},
    {"max-forwards", ""}, {"proxy-authenticate", ""}, {"proxy-authorization", ""}, {"range", ""},
    {"referer", ""}, {"refresh", ""}, {"retry-after", ""}, {"server", ""}, {"set-cookie", ""},
    {"strict-transport-security", ""}, {"transfer-encoding", ""}, {"user-agent", ""},
    {"vary", ""}, {"via", ""}, {"www-authenticate", ""}}};
// The length of each byte's code, and last of the end mark (appendix B). The code is canonical: it
// counts up in the order of length and then of byte. So the lengths define it.
constexpr std::array<uint8_t, 257> kCodeBits = {
    13, 23, 28, 28, 28, 28, 28, 28, 28, 24, 30, 28, 28, 30, 28, 28, 28, 28, 28, 28, 28, 28, 30,
    28, 28, 28, 28, 28, 28, 28, 28, 28, 6, 10, 10, 12, 13, 6, 8, 11, 10, 10, 8, 11, 8, 6, 6, 6,
    5, 5, 5, 6, 6, 6, 6, 6, 6, 6, 7, 8, 15, 6, 12, 10, 13, 6, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7,
    7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 8, 7, 8, 13, 19, 13, 14, 6, 15, 5, 6, 5, 6, 5, 6, 6, 6, 5, 7,
    7, 6, 6, 6, 5, 6, 7, 6, 5, 5, 6, 7, 7, 7, 7, 7, 15, 11, 14, 13, 28, 20, 22, 20, 20, 22, 22,
    22, 23, 22, 23, 23, 23, 23, 23, 24, 23, 24, 24, 22, 23, 24, 23, 23, 23, 23, 21, 22, 23, 22,
    23, 23, 24, 22, 21, 20, 22, 22, 23, 23, 21, 23, 22, 22, 24, 21, 22, 23, 23, 21, 21, 22, 21,
    23, 22, 23, 23, 20, 22, 22, 22, 23, 22, 22, 23, 26, 26, 20, 19, 22, 23, 22, 25, 26, 26, 26,
    27, 27, 26, 24, 25, 19, 21, 26, 27, 27, 26, 27, 24, 21, 21, 26, 26, 28, 27, 27, 27, 20, 24,
    20, 21, 22, 21, 21, 23, 22, 22, 25, 25, 24, 24, 26, 23, 26, 27, 26, 26, 27, 27, 27, 27, 27,
    28, 27, 27, 27, 27, 27, 26, 30};
// clang-format on
constexpr int kLongestCode = 30;
constexpr uint16_t kEndMark = 256;

struct HuffmanCode {
  std::array<uint16_t, 257> symbols{};  // in the order of their codes
  // By length: the first number that is no code any more, and a code's distance from its symbol.
  std::array<uint32_t, kLongestCode + 1> end{}, offset{};
  std::array<uint8_t, 256> least_bits{};  // of a code that begins with this byte
};
constexpr HuffmanCode kHuffman = [] {
  HuffmanCode huffman;
  uint32_t code = 0, count = 0;
  for (int bits = 1; bits <= kLongestCode; ++bits, code *= 2) {
    huffman.offset[bits] = code - count;
    for (uint16_t symbol = 0; symbol <= kEndMark; ++symbol) {
      if (kCodeBits[symbol] == bits) huffman.symbols[count++] = symbol;
    }
    huffman.end[bits] = code = huffman.offset[bits] + count;
  }
  for (uint32_t byte = 0, bits = 1; byte < 256; ++byte) {
    while (byte << 24 >> (32 - bits) >= huffman.end[bits]) ++bits;
    huffman.least_bits[byte] = static_cast<uint8_t>(bits);
  }
  return huffman;
}();

bool DecodeHuffman(std::string_view coded, std::string& out) {
  out.clear();
  uint64_t ahead = 0;  // its highest `have` bits are the next ones
  for (int have = 0;;) {
    for (; have <= 56 && !coded.empty(); have += 8, coded.remove_prefix(1)) {
      ahead |= uint64_t{static_cast<uint8_t>(coded[0])} << (56 - have);
    }
    int bits = kHuffman.least_bits[ahead >> 56];
    while (ahead >> (64 - bits) >= kHuffman.end[bits]) ++bits;
    if (bits > have) return have < 8 && ahead == ~(UINT64_MAX >> have);  // padded with ones
    const uint16_t symbol = kHuffman.symbols[(ahead >> (64 - bits)) - kHuffman.offset[bits]];
    if (symbol == kEndMark) return false;
    out.push_back(static_cast<char>(symbol));
    ahead <<= bits;
    have -= bits;
  }
}

// Section 5.1. `block` is not empty.
inline bool ReadInteger(std::string_view& block, int prefix_bits, uint64_t* value) {
  const unsigned mask = (1u << prefix_bits) - 1;
  *value = static_cast<uint8_t>(block[0]) & mask;
  block.remove_prefix(1);
  if (*value < mask) return true;
  for (int shift = 0; shift < 32 && !block.empty(); shift += 7) {
    const auto byte = static_cast<uint8_t>(block[0]);
    block.remove_prefix(1);
    *value += uint64_t{byte & 0x7fu} << shift;
    if (byte < 0x80) return true;
  }
  return false;
}

bool ReadString(std::string_view& block, std::string& decoded, std::string_view* text) {
  if (block.empty()) return false;
  const bool coded = (block[0] & 0x80) != 0;
  uint64_t size = 0;
  if (!ReadInteger(block, 7, &size) || size > block.size()) return false;
  *text = block.substr(0, size);
  block.remove_prefix(size);
  if (!coded) return true;
  if (!DecodeHuffman(*text, decoded)) return false;
  *text = decoded;
  return true;
}

// With a prefix of 7 bits.
void AppendInteger(uint8_t first, size_t value, std::string& out) {
  if (value < 0x7f) return out.push_back(static_cast<char>(first | value));
  out.push_back(static_cast<char>(first | 0x7f));
  for (value -= 0x7f; value >= 0x80; value >>= 7) out.push_back(static_cast<char>(value | 0x80));
  out.push_back(static_cast<char>(value));
}

void AppendStrings(uint8_t first, HeaderField field, std::string& out) {
  out.push_back(static_cast<char>(first));
  for (const std::string_view text : {field.name, field.value}) {
    AppendInteger(0, text.size(), out);
    out.append(text);
  }
}

}  // namespace

void AppendLiteral(HeaderField field, std::string& out) { AppendStrings(0, field, out); }

void HpackEncoder::Append(HeaderField field, Slot& slot, std::string& out) {
  if (slot.position != 0 && !disabled_) {
    return AppendInteger(kIndexed, kStaticTable.size() + 1 + inserted_ - slot.position, out);
  }
  if (disabled_ || table_bytes_ + field.size() > kTableBytes) return AppendLiteral(field, out);
  slot.position = ++inserted_;
  table_bytes_ += field.size();
  AppendStrings(kInserted, field, out);
}

bool HpackDecoder::Decode(std::string_view block, size_t max_bytes,
                          absl::FunctionRef<void(const HeaderField&)> take) {
  Entry decoded;
  for (size_t bytes = 0; !block.empty();) {
    const auto first = static_cast<uint8_t>(block[0]);
    const bool inserts = first >= kInserted && first < kIndexed;
    HeaderField field;
    if (first >= kIndexed) {
      uint64_t index = 0;
      if (!ReadInteger(block, 7, &index) || !Find(index, &field)) return false;
    } else if (inserts || first < kSizeUpdate) {
      if (!ReadLiteral(block, inserts ? 6 : 4, decoded, &field)) return false;
    } else {
      if (bytes > 0 || !ReadInteger(block, 5, &table_limit_) || table_limit_ > kTableBytes) {
        return false;
      }
      Evict();
      continue;
    }
    bytes += field.size();
    if (bytes > max_bytes) return false;
    take(field);
    if (!inserts) continue;
    // Copy first, because the name may be that of an entry that must go.
    table_.push_back({std::string(field.name), std::string(field.value)});
    table_bytes_ += field.size();
    Evict();
  }
  return true;
}

bool HpackDecoder::Find(uint64_t index, HeaderField* field) const {
  if (index == 0) return false;
  if (index <= kStaticTable.size()) {
    *field = kStaticTable[index - 1];
    return true;
  }
  index -= kStaticTable.size();
  if (index > table_.size()) return false;
  const Entry& entry = *(table_.end() - static_cast<ptrdiff_t>(index));
  *field = {entry.name, entry.value};
  return true;
}

bool HpackDecoder::ReadLiteral(std::string_view& block, int prefix_bits, Entry& decoded,
                               HeaderField* field) const {
  uint64_t index = 0;
  return ReadInteger(block, prefix_bits, &index) &&
         (index != 0 ? Find(index, field) : ReadString(block, decoded.name, &field->name)) &&
         ReadString(block, decoded.value, &field->value);
}

void HpackDecoder::Evict() {
  for (; table_bytes_ > table_limit_; table_.pop_front()) {
    table_bytes_ -= HeaderField{table_.front().name, table_.front().value}.size();
  }
}

}  // namespace cairn::http::h2
