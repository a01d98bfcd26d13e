// RequestHead: the header fields of an HTTP/2 request. Record checks each field, but only notes what
// is wrong. The session answers when the header block is complete.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/net/http/connection.h"
#include "src/net/http/router.h"

namespace cairn::http {

class RequestHead {
 public:
  void Record(ServerContext& server, std::string_view name, std::string_view value);
  // Restores the initial state, but keeps small allocations.
  void Reset();

  // Whether the complete header block is malformed (RFC 9113, section 8.1.1).
  bool malformed() const;
  // The size of the strings below.
  size_t kept_bytes() const;

  Method* method = nullptr;  // the one that :path names, if any
  std::string path;          // empty in a gRPC call of a known method
  std::string verb;          // empty for POST
  std::string origin, site;
  // The values of Options::metadata, or none. A unary call passes the strings on when its handler
  // returns, so that the next call uses their memory (ServerContext::spare_metadata).
  std::vector<std::string> metadata;
  std::optional<env::Duration> timeout;
  int64_t content_length = -1;  // -1: unknown
  bool grpc_content_type = false;

  // Reasons to refuse a request that is not malformed.
  bool too_large = false;
  bool bad_encoding = false;
  bool bad_timeout = false;
  Status refusal;

 private:
  void RecordPseudoHeader(ServerContext& server, std::string_view name, std::string_view value);
  bool RecordKnownHeader(const ServerContext& server, std::string_view name,
                         std::string_view value);
  bool RecordMetadata(ServerContext& server, std::string_view name, std::string_view value);
  void RecordSite(std::string_view name);

  bool malformed_ = false;
  bool fields_begun_ = false;   // no pseudo-header may follow
  uint8_t pseudo_headers_ = 0;  // one bit for each that has arrived
  size_t bytes_ = 0;
};

// False for the name of a pseudo-header too.
bool IsFieldName(std::string_view name);

// Empties a string of a reused object. A small one keeps its memory.
inline void ClearString(std::string& text) {
  constexpr size_t kKeptCapacity = 1024;
  if (text.capacity() > kKeptCapacity) {
    std::string().swap(text);
  } else {
    text.clear();
  }
}

}  // namespace cairn::http
