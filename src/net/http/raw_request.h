// The head of an HTTP/1 request as it came, for a service that speaks HTTP itself (exchange.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

namespace cairn::http {

// A field takes 48 bytes besides its text, and a connection keeps that memory.
inline constexpr size_t kMaxFields = 512;

struct Field {
  std::string_view name;   // in lower case
  std::string_view value;  // without the blanks around it
};

struct RawRequest {
  std::string_view method = {};
  std::string_view target = {};         // the path and the query, not decoded
  std::span<const Field> fields = {};   // all of them, in their order
  std::optional<uint64_t> length = {};  // Content-Length
  bool chunked = false;                 // with neither this nor a length, the body is empty
  bool encrypted = false;
  std::string_view peer = {};  // such as "127.0.0.1:50312"
};

}  // namespace cairn::http
