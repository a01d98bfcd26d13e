// What the two halves of the C interface share.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "cairn/raft.h"

namespace cairn {
class Tls;
}

struct cairn_tls {
  std::shared_ptr<const cairn::Tls> tls;
};

struct cairn_buffer {
  std::string bytes;
};

namespace cairn::library {

inline std::string_view ViewOf(const void* data, size_t size) {
  return {static_cast<const char*>(data), size};
}

inline std::string TextOf(const char* text) { return text == nullptr ? "" : text; }

// Puts `bytes` into `out`, unless that is null, and returns `outcome`.
cairn_outcome Report(cairn_outcome outcome, std::string bytes, cairn_buffer* out);

// Checks the size of a struct of options, of which this library knows `known` bytes. A struct from
// a later header will do, if it uses none of the later fields.
cairn_outcome CheckStruct(const void* options, size_t size, size_t known, cairn_buffer* out);

}  // namespace cairn::library
