// The parts of gRPC over HTTP/2 that only concern text and bytes: the message prefix, timeouts, the
// encoding of grpc-message, and status codes. Source: grpc/doc/PROTOCOL-HTTP2.md.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/env/time.h"

namespace cairn::http {

// One byte, which is 1 if the message is compressed, and four bytes with the length, big endian.
inline constexpr size_t kGrpcPrefixBytes = 5;

struct GrpcPrefix {
  uint8_t flags = 0;
  uint32_t length = 0;
};

inline GrpcPrefix ReadGrpcPrefix(const char* from) {
  const auto* p = reinterpret_cast<const uint8_t*>(from);
  return {p[0], uint32_t{p[1]} << 24 | uint32_t{p[2]} << 16 | uint32_t{p[3]} << 8 | uint32_t{p[4]}};
}

inline void WriteGrpcPrefix(char* to, uint32_t length) {
  to[0] = 0;
  to[1] = static_cast<char>(length >> 24);
  to[2] = static_cast<char>(length >> 16);
  to[3] = static_cast<char>(length >> 8);
  to[4] = static_cast<char>(length);
}

// Accepts "5S", "100m" and so on: at most eight digits and a unit, one of H M S m u n. Nothing if
// malformed.
std::optional<env::Duration> ParseGrpcTimeout(std::string_view text);
// The shortest text for a time that is not less than `timeout`.
std::string FormatGrpcTimeout(env::Duration timeout);

// Many clients take no trailers of more than 64 KiB, and would never hear of the error.
inline constexpr size_t kMaxGrpcMessageBytes = 60 << 10;
// Percent-encodes '%' and everything except printable ASCII. A text that then exceeds the maximum
// is cut between two characters (UTF-8).
std::string EncodeGrpcMessage(std::string_view message);
// Malformed sequences stay unchanged.
std::string DecodeGrpcMessage(std::string_view text);

// "application/grpc", with or without a subtype such as "+proto", or parameters. Like etcd, we take
// the messages of every subtype for protobuf.
bool IsGrpcContentType(std::string_view content_type);

// "0" to "16". The text is valid for ever.
std::string_view StatusCodeText(StatusCode code);
// Converts the text of grpc-status. Unknown numbers and other text become kUnknown.
StatusCode ParseStatusCode(std::string_view text);

// The status for an answer without grpc-status, as gRPC clients define it.
StatusCode StatusCodeOfHttp(int http_status);

Status MessageTooLarge(uint64_t size, uint64_t max);

}  // namespace cairn::http
