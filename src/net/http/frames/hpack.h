// Header compression (RFC 7541), for the server and the client.
#pragma once

#include <absl/functional/function_ref.h>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <utility>

namespace cairn::http::h2 {

inline constexpr size_t kTableBytes = 4096;  // the default, which our SETTINGS never change
// Fields of the static table, as they are in a block.
inline constexpr char kMethodPost = '\x83', kSchemeHttp = '\x86', kStatus200 = '\x88';

struct HeaderField {
  std::string_view name, value;
  // As tables and SETTINGS_MAX_HEADER_LIST_SIZE count it.
  size_t size() const { return name.size() + value.size() + 32; }
};

// Appends a field that neither uses nor changes the table.
void AppendLiteral(HeaderField field, std::string& out);

// We repeat only a few fields. Each goes into the peer's table once, and then takes a byte or two.
// So the encoder never evicts, and needs no Huffman code. Send blocks in the order of their encoding.
class HpackEncoder {
 public:
  // The caller keeps one for each repeated field.
  struct Slot {
    uint8_t position = 0;  // in the order of insertion; 0: not in the table
  };

  // The peer's SETTINGS_HEADER_TABLE_SIZE. A small table is rare, so it is not used at all.
  void SetTableLimit(uint32_t bytes) {
    if (bytes < kTableBytes) disabled_ = shrink_due_ = true;
  }
  void BeginBlock(std::string& out) {
    if (std::exchange(shrink_due_, false)) out.push_back(0x20);
  }
  void Append(HeaderField field, Slot& slot, std::string& out);

 private:
  size_t table_bytes_ = 0;
  uint8_t inserted_ = 0;
  bool disabled_ = false;
  bool shrink_due_ = false;  // the next block sets the table's size to 0
};

class HpackDecoder {
 public:
  // Shows each field to `take`. False: the block is malformed, or its fields exceed `max_bytes`.
  // The table is then unknown, so the connection must end.
  bool Decode(std::string_view block, size_t max_bytes,
              absl::FunctionRef<void(const HeaderField&)> take);

 private:
  struct Entry {
    std::string name, value;
  };

  bool Find(uint64_t index, HeaderField* field) const;
  // `decoded` holds the strings that had Huffman's code.
  bool ReadLiteral(std::string_view& block, int prefix_bits, Entry& decoded,
                   HeaderField* field) const;
  void Evict();

  std::deque<Entry> table_;  // the newest is last
  size_t table_bytes_ = 0;
  uint64_t table_limit_ = kTableBytes;
};

}  // namespace cairn::http::h2
