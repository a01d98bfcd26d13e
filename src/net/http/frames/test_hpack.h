// For tests: nghttp2's HPACK, to compare ours with.
#pragma once

#include <nghttp2/nghttp2.h>

#include <optional>

#include "src/base/check.h"
#include "src/net/http/frames/hpack.h"
#include "src/net/http/test_http2.h"

namespace cairn::http::testing {

// An encoder and a decoder, each with its own table.
class OtherHpack {
 public:
  OtherHpack() {
    CHECK_EQ(nghttp2_hd_deflate_new(&deflater_, h2::kTableBytes), 0);
    CHECK_EQ(nghttp2_hd_inflate_new(&inflater_), 0);
  }
  OtherHpack(const OtherHpack&) = delete;
  OtherHpack& operator=(const OtherHpack&) = delete;
  ~OtherHpack() {
    nghttp2_hd_deflate_del(deflater_);
    nghttp2_hd_inflate_del(inflater_);
  }

  void SetTableLimit(size_t bytes) {
    nghttp2_hd_deflate_change_table_size(deflater_, bytes);
    nghttp2_hd_inflate_change_table_size(inflater_, bytes);
  }

  std::string Encode(Fields fields) {
    const auto bytes = [](std::string& text) { return reinterpret_cast<uint8_t*>(text.data()); };
    std::vector<nghttp2_nv> list;
    list.reserve(fields.size());
    for (auto& [name, value] : fields) {
      list.push_back({bytes(name), bytes(value), name.size(), value.size(), 0});
    }
    std::string block(nghttp2_hd_deflate_bound(deflater_, list.data(), list.size()), '\0');
    block.resize(
        nghttp2_hd_deflate_hd(deflater_, bytes(block), block.size(), list.data(), list.size()));
    return block;
  }

  std::optional<Fields> Decode(std::string_view block) {
    Fields fields;
    for (int flags = 0; (flags & NGHTTP2_HD_INFLATE_FINAL) == 0;) {
      nghttp2_nv field;
      const ssize_t used =
          nghttp2_hd_inflate_hd2(inflater_, &field, &flags,
                                 reinterpret_cast<const uint8_t*>(block.data()), block.size(), 1);
      if (used < 0) return std::nullopt;
      block.remove_prefix(used);
      if ((flags & NGHTTP2_HD_INFLATE_EMIT) == 0) continue;
      fields.emplace_back(std::string(field.name, field.name + field.namelen),
                          std::string(field.value, field.value + field.valuelen));
    }
    nghttp2_hd_inflate_end_headers(inflater_);
    return fields;
  }

 private:
  nghttp2_hd_deflater* deflater_ = nullptr;
  nghttp2_hd_inflater* inflater_ = nullptr;
};

inline std::optional<Fields> DecodeAll(h2::HpackDecoder& decoder, std::string_view block) {
  Fields fields;
  const auto add = [&](const h2::HeaderField& f) { fields.emplace_back(f.name, f.value); };
  if (!decoder.Decode(block, SIZE_MAX, add)) return std::nullopt;
  return fields;
}

}  // namespace cairn::http::testing
