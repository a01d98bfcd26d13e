// The header blocks of the gRPC client: those of its requests, and what it reads of the answers.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/base/status.h"
#include "src/net/http/frames/hpack.h"

namespace cairn::http {

class RequestHeaderEncoder {
 public:
  // `fields` are sent with every request, after the pseudo-headers.
  RequestHeaderEncoder(std::string authority,
                       const std::vector<std::pair<std::string, std::string>>& fields);

  // Returns the method's number for Append.
  uint32_t AddPath(std::string path);
  // Appends the header block of a request. `timeout` is the value of grpc-timeout; empty: no
  // timeout.
  void Append(uint32_t index, std::string_view timeout, std::string& out);
  // The peer's SETTINGS_HEADER_TABLE_SIZE.
  void SetTableLimit(uint32_t bytes) { encoder_.SetTableLimit(bytes); }

 private:
  struct Field {
    std::string name, value;
    h2::HpackEncoder::Slot slot = {};
  };

  h2::HpackEncoder encoder_;
  Field authority_;
  std::vector<Field> paths_, fields_;
};

// The relevant fields of an answer's headers or trailers.
struct ResponseHeaders {
  int http_status = 0;  // 0: not present, as in trailers
  bool grpc = false;    // content-type is gRPC's
  bool compressed = false;
  bool has_status = false;
  StatusCode status = StatusCode::kUnknown;
  std::string message;  // decoded
};

class ResponseHeaderDecoder {
 public:
  // Null if the block is malformed. The connection must then be closed. Valid until the next call.
  const ResponseHeaders* Decode(std::string_view block);

 private:
  h2::HpackDecoder decoder_;
  ResponseHeaders headers_;
};

}  // namespace cairn::http
