// What version 4 of the signature signs, for both the gateway and clients.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "src/services/s3/protocol/hashes.h"
#include "src/services/s3/protocol/request.h"

namespace cairn::s3 {

inline constexpr std::string_view kSignatureAlgorithm = "AWS4-HMAC-SHA256";
inline constexpr std::string_view kScopeEnd = "/s3/aws4_request";

// Values of x-amz-content-sha256.
inline constexpr std::string_view kUnsignedPayload = "UNSIGNED-PAYLOAD";
inline constexpr std::string_view kSignedChunksPayload = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD";
inline constexpr std::string_view kSignedTrailerPayload =
    "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER";
inline constexpr std::string_view kUnsignedTrailerPayload = "STREAMING-UNSIGNED-PAYLOAD-TRAILER";

// Sorted and encoded, and without X-Amz-Signature.
void AppendCanonicalQuery(const NamedValues& query, std::string* out, bool sorts_values = true);

struct SignedParts {
  std::string_view method;
  std::string_view path;  // decoded
  const NamedValues& query;
  std::span<const http::Field> headers;
  std::string_view signed_headers;  // joined by ';'
  std::string_view payload_hash;
  bool sorts_values = true;  // of a repeated parameter
};

// Both replace `out`.
void MakeCanonicalRequest(const SignedParts& parts, std::string* out);
void MakeStringToSign(std::string_view time, std::string_view scope,
                      std::string_view canonical_request, std::string* out);
Hmac SigningKey(std::string_view secret, std::string_view scope);

}  // namespace cairn::s3
