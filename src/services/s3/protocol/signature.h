// Checks signatures: versions 4 and 2, in the header, in the query or in a form.
#pragma once

#include <absl/container/flat_hash_map.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "src/services/s3/protocol/errors.h"
#include "src/services/s3/protocol/hashes.h"
#include "src/services/s3/protocol/request.h"

namespace cairn::s3 {

// What a request claims. The views point into the Request, which must not move meanwhile.
struct Credentials {
  enum class Form : uint8_t { kNone, kHeader, kHeaderV2, kQuery, kQueryV2, kPolicy, kPolicyV2 };

  Form form = Form::kHeader;
  std::string_view access_key = {};
  std::string_view scope = {};  // DATE/REGION/s3/aws4_request
  std::string_view signed_headers = {};
  std::string_view signature = {};
  int64_t signed_at = 0;    // seconds since 1970
  int64_t expires_at = 0;   // of a link
  bool for_sts = false;     // its scope names that service in place of s3
  bool any_region = false;  // the caller sets it for a request by which clients find the region
};

// Whether it is for the Security Token Service, which shares the port.
bool IsForSts(const Request& request);

// Checks only the form. A request without a signature gets AccessDenied, and Form::kNone.
MaybeError ReadCredentials(const Request& request, Credentials* credentials);
// The same for a form, whose fields are the request's link_headers.
MaybeError ReadFormCredentials(const Request& request, Credentials* credentials);

// Signs the chunks of a body. Each signature covers the one before it.
class ChunkSigner {
 public:
  // `seed` is the signature of the request.
  ChunkSigner(const Hmac& key, std::string_view time, std::string_view scope, const Digest& seed);
  Digest SignChunk(const Digest& sha256);
  Digest SignTrailer(const Digest& sha256);

 private:
  Digest Sign(std::string_view kind, const Digest& headers, const Digest& sha256);

  Hmac key_;
  std::string time_and_scope_;
  Digest previous_;
};

// What the signature says about the body. It has no views.
struct Payload {
  Digest sha256 = {};    // of the whole body; empty: not given
  bool chunked = false;  // aws-chunked
  bool trailer = false;
  std::optional<ChunkSigner> signer = {};  // if the chunks are signed
};

// For a request with no signature, or one of version 2.
MaybeError ReadUnsignedPayload(const Request& request, Payload* payload);

// Keeps the signing keys of recent days, so a request costs one hash and one HMAC. For one thread.
class Verifier {
 public:
  // Without a region, any is accepted.
  explicit Verifier(std::string region = {}) : region_(std::move(region)) {}

  // `secret` is that of credentials.access_key. `now` is in seconds since 1970.
  MaybeError Verify(const Request& request, const Credentials& credentials, std::string_view secret,
                    int64_t now, Payload* payload);

 private:
  MaybeError CheckScope(const Credentials& credentials, std::string_view time) const;
  MaybeError VerifyPolicy(const Request& request, const Credentials& credentials,
                          std::string_view secret);
  const Hmac& KeyFor(std::string_view secret, std::string_view scope);

  std::string region_;
  absl::flat_hash_map<std::string, Hmac> keys_;  // by scope and secret
  std::string canonical_, to_sign_, key_name_;   // kept for their memory
};

}  // namespace cairn::s3
