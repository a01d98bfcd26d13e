#include "src/services/s3/protocol/signature.h"

#include <algorithm>
#include <array>
#include <map>
#include <span>

#include "src/base/hex.h"
#include "src/base/quoted.h"
#include "src/services/s3/protocol/canonical.h"
#include "src/services/s3/protocol/encoding.h"
#include "src/services/s3/protocol/forwarding.h"
#include "src/services/s3/protocol/limits.h"
#include "src/services/s3/protocol/times.h"

namespace cairn::s3 {
namespace {

// When the cache is full, it begins anew. A key costs about two microseconds.
constexpr size_t kMaxSigningKeys = 1024;
constexpr std::string_view kPayloadHeader = "x-amz-content-sha256";

// What version 2 signs of the query. Names and values are signed decoded, so a name that is not
// listed could pass for a listed one with its value.
// clang-format off
constexpr auto kSignedByVersion2 = std::to_array<std::string_view>({
    "accelerate", "acl", "analytics", "cors", "delete", "inventory", "lifecycle", "location",
    "logging", "metrics", "notification", "object-lock", "partNumber", "policy", "replication",
    "requestPayment", "response-cache-control", "response-content-disposition",
    "response-content-encoding", "response-content-language", "response-content-type",
    "response-expires", "restore", "select", "select-type", "tagging", "torrent", "uploadId",
    "uploads", "versionId", "versioning", "versions", "website",
    // Amazon leaves these out, but a link for a put must not also set a lock.
    "encryption", "legal-hold", "retention"});
// clang-format on

constexpr std::string_view kWrongSignature =
    "the signature is not that of this request; check the secret key, and that no proxy changes "
    "the method, the path or a signed header such as Host";

std::string WhyNotSigned(const Request& request, const Credentials& credentials) {
  std::string why(kWrongSignature);
  const std::string_view lost = FindLostHeader(request, credentials.signed_headers);
  if (!lost.empty()) why += "; the signed header " + Quoted(lost) + " has not arrived";
  return why;
}

MaybeError CheckTime(const Credentials& credentials, int64_t now) {
  if (credentials.form == Credentials::Form::kHeader ||
      credentials.form == Credentials::Form::kHeaderV2) {
    if (std::abs(credentials.signed_at - now) <= kMaxSkewSeconds) return {};
    return Error{
        ErrorCode::kRequestTimeTooSkewed,
        "the clocks of client and server differ by more than 15 minutes",
        {{"RequestTime", AmzTime(credentials.signed_at)}, {"ServerTime", XmlTime(now * 1000)}}};
  }
  if (now > credentials.expires_at) {
    return Error{ErrorCode::kAccessDenied,
                 "the link has expired at " + HttpTime(credentials.expires_at)};
  }
  if (credentials.signed_at - now > kMaxSkewSeconds) {
    return Error{ErrorCode::kAccessDenied,
                 "the link is not valid before " + HttpTime(credentials.signed_at)};
  }
  return {};
}

MaybeError CheckSigned(std::string_view name, const Credentials& credentials) {
  for (std::string_view names = credentials.signed_headers; !names.empty();) {
    if (TakeUntil(';', names) == name) return {};
  }
  return Error{ErrorCode::kAccessDenied, "the header " + std::string(name) + " must be signed"};
}

MaybeError CheckAllSigned(const Request& request, const Credentials& credentials) {
  for (const http::Field& header : request.raw.fields) {
    // The payload's hash has a line of its own.
    const bool acts = header.name.starts_with("x-amz-") || header.name.starts_with("x-cairn-");
    if (!acts || header.name == kPayloadHeader || header.name == kCloudFrontHeader) continue;
    if (MaybeError error = CheckSigned(header.name, credentials)) return error;
  }
  return CheckSigned("host", credentials);
}

// All but the signer.
MaybeError ReadPayloadHash(std::string_view text, Payload* payload) {
  payload->trailer = text == kSignedTrailerPayload || text == kUnsignedTrailerPayload;
  payload->chunked = payload->trailer || text == kSignedChunksPayload;
  if (payload->chunked || text == kUnsignedPayload) return {};
  if (text.find("ECDSA") != std::string_view::npos) {
    return Error{ErrorCode::kNotImplemented, "chunks signed with version 4A are not served"};
  }
  const std::string bytes = FromHex(text).value_or("");
  if (bytes.size() != DigestBytes(Algorithm::kSha256)) {
    return Error{
        ErrorCode::kInvalidArgument,
        "x-amz-content-sha256 must be a SHA-256 in hex, UNSIGNED-PAYLOAD or STREAMING-..."};
  }
  payload->sha256 = Digest(bytes);
  return {};
}

std::string StringToSignOfVersion2(const Request& request, std::string_view path_end) {
  std::string text(request.raw.method);
  std::optional<std::string_view> time = request.Query("Expires");
  if (!request.Header("authorization").value_or("").empty())
    time = request.Header("x-amz-date") ? std::nullopt : request.Header("date");
  for (const auto& line : {request.Header("content-md5"), request.Header("content-type"), time}) {
    text.append("\n").append(line.value_or(""));
  }
  std::map<std::string_view, std::string> headers;
  request.ForEachHeader([&](std::string_view name, std::string_view value) {
    if (name.starts_with("x-amz-") && name != kCloudFrontHeader) {
      const auto [it, added] = headers.try_emplace(name, value);
      if (!added) it->second.append(",").append(value);
    }
    return MaybeError();
  });
  for (const auto& [name, value] : headers)
    text.append("\n").append(name).append(":").append(value);
  text += '\n';
  if (request.bucket_in_host) text += "/" + request.bucket;
  text.append(request.raw_path).append(path_end);
  std::multimap<std::string_view, std::string_view> parameters;
  for (const auto& [name, value] : request.query) {
    if (std::ranges::count(kSignedByVersion2, name) > 0) parameters.emplace(name, value);
  }
  char separator = '?';
  for (const auto& [name, value] : parameters) {
    text.append(1, std::exchange(separator, '&')).append(name);
    if (!value.empty()) text.append("=").append(value);
  }
  return text;
}

MaybeError VerifyVersion2(const Request& request, const Credentials& credentials,
                          std::string_view secret, Payload* payload) {
  for (const http::Field& header : request.raw.fields) {
    if (!header.name.starts_with("x-cairn-")) continue;
    return Error{ErrorCode::kAccessDenied,
                 std::string(header.name) + " needs a signature of version 4"};
  }
  const Hmac key(Algorithm::kSha1, secret);
  const auto matches = [&](std::string_view path_end) {
    const Digest signature = key.Sign(StringToSignOfVersion2(request, path_end));
    return SameSignature(Base64(signature.view()), credentials.signature);
  };
  // For "/bucket", some clients sign "/bucket/". But "/bucket//" is the object "/".
  const bool bare_bucket = request.key.empty() && !request.raw_path.ends_with('/');
  if (!matches("") && !(bare_bucket && matches("/"))) {
    return Error{ErrorCode::kSignatureDoesNotMatch,
                 std::string(kWrongSignature),
                 {{"StringToSign", StringToSignOfVersion2(request, "")}}};
  }
  return ReadUnsignedPayload(request, payload);
}

}  // namespace

MaybeError ReadUnsignedPayload(const Request& request, Payload* payload) {
  const std::string_view hash = request.Header(kPayloadHeader).value_or(kUnsignedPayload);
  if (hash == kSignedChunksPayload || hash == kSignedTrailerPayload) {
    return Error{ErrorCode::kInvalidRequest, "signed chunks need a signature of version 4"};
  }
  return ReadPayloadHash(hash, payload);
}

ChunkSigner::ChunkSigner(const Hmac& key, std::string_view time, std::string_view scope,
                         const Digest& seed)
    : key_(key), previous_(seed) {
  time_and_scope_.append("\n").append(time).append("\n").append(scope).append("\n");
}

Digest ChunkSigner::SignChunk(const Digest& sha256) {
  return Sign("AWS4-HMAC-SHA256-PAYLOAD", Hash(Algorithm::kSha256, {}), sha256);
}

Digest ChunkSigner::SignTrailer(const Digest& sha256) {
  return Sign("AWS4-HMAC-SHA256-TRAILER", {}, sha256);
}

Digest ChunkSigner::Sign(std::string_view kind, const Digest& headers, const Digest& sha256) {
  std::string text;
  text.reserve(512);
  text.append(kind).append(time_and_scope_);
  AppendHex(previous_.view(), &text);
  for (const Digest& line : {headers, sha256}) {
    if (!line.empty()) AppendHex(line.view(), &(text += '\n'));
  }
  previous_ = key_.Sign(text);
  return previous_;
}

MaybeError Verifier::CheckScope(const Credentials& credentials, std::string_view time) const {
  const ErrorCode code = credentials.form == Credentials::Form::kHeader
                             ? ErrorCode::kAuthorizationHeaderMalformed
                             : ErrorCode::kAuthorizationQueryParametersError;
  std::string_view scope = credentials.scope;
  if (TakeUntil('/', scope) != time.substr(0, 8)) {
    return Error{code, "the date in the credential is not that of the request"};
  }
  const std::string_view region = TakeUntil('/', scope);
  if (region_.empty() || region == region_ || credentials.any_region) return {};
  if (region == "US" && region_ == "us-east-1") return {};  // its old name, and s3cmd's default
  return Error{code,
               "the region " + Quoted(region) + " is wrong; use " + Quoted(region_),
               {{"Region", region_}}};
}

const Hmac& Verifier::KeyFor(std::string_view secret, std::string_view scope) {
  key_name_.assign(scope).append("/").append(secret);
  if (const auto it = keys_.find(key_name_); it != keys_.end()) return it->second;
  if (keys_.size() >= kMaxSigningKeys) keys_.clear();
  return keys_.emplace(key_name_, SigningKey(secret, scope)).first->second;
}

// The policy says how long it is valid.
MaybeError Verifier::VerifyPolicy(const Request& request, const Credentials& credentials,
                                  std::string_view secret) {
  const std::string_view policy = request.Header("policy").value_or("");
  std::string signature;
  if (credentials.form == Credentials::Form::kPolicyV2) {
    signature = Base64(Hmac(Algorithm::kSha1, secret).Sign(policy).view());
  } else {
    if (MaybeError error = CheckScope(credentials, credentials.scope)) return error;
    signature = Hex(KeyFor(secret, credentials.scope).Sign(policy).view());
  }
  if (SameSignature(signature, credentials.signature)) return {};
  return Error{ErrorCode::kSignatureDoesNotMatch,
               "the signature is not that of the form's policy; check the secret key"};
}

MaybeError Verifier::Verify(const Request& request, const Credentials& credentials,
                            std::string_view secret, int64_t now, Payload* payload) {
  *payload = {};
  if (credentials.form == Credentials::Form::kPolicy ||
      credentials.form == Credentials::Form::kPolicyV2) {
    return VerifyPolicy(request, credentials, secret);
  }
  if (MaybeError error = CheckTime(credentials, now)) return error;
  if (credentials.form == Credentials::Form::kQueryV2 ||
      credentials.form == Credentials::Form::kHeaderV2) {
    return VerifyVersion2(request, credentials, secret, payload);
  }
  const std::string time = AmzTime(credentials.signed_at);
  if (MaybeError error = CheckScope(credentials, time)) return error;
  if (MaybeError error = CheckAllSigned(request, credentials)) return error;
  const std::optional<std::string_view> sent_hash = request.Header(kPayloadHeader);
  if (!sent_hash && credentials.form == Credentials::Form::kHeader) {
    return Error{ErrorCode::kInvalidRequest, "the header x-amz-content-sha256 is missing"};
  }
  const std::string_view hash = sent_hash.value_or(kUnsignedPayload);
  const std::string path = PercentDecoded(request.raw_path, UrlPart::kPath).value_or("");
  const Hmac& key = KeyFor(secret, credentials.scope);
  Digest signature;
  const auto matches = [&](std::span<const http::Field> headers, bool sorts_values) {
    MakeCanonicalRequest({request.raw.method, path, request.query, headers,
                          credentials.signed_headers, hash, sorts_values},
                         &canonical_);
    MakeStringToSign(time, credentials.scope, canonical_, &to_sign_);
    signature = key.Sign(to_sign_);
    return SameSignature(Hex(signature.view()), credentials.signature);
  };
  // Unlike Amazon's clients, MinIO's sign the events of a stream in the order that they send.
  const auto signs = [&](std::span<const http::Field> headers) {
    return matches(headers, /*sorts_values=*/true) ||
           (request.Query("events") && matches(headers, /*sorts_values=*/false));
  };
  if (!signs(request.raw.fields)) {
    // The error shows the request as it has arrived.
    std::string canonical = canonical_, to_sign = to_sign_;
    if (std::ranges::none_of(GuessSentHeaders(request, credentials.signed_headers), signs)) {
      return Error{
          ErrorCode::kSignatureDoesNotMatch,
          WhyNotSigned(request, credentials),
          {{"CanonicalRequest", std::move(canonical)}, {"StringToSign", std::move(to_sign)}}};
    }
  }
  if (hash == kSignedChunksPayload || hash == kSignedTrailerPayload) {
    payload->signer.emplace(key, time, credentials.scope, signature);
  }
  return ReadPayloadHash(hash, payload);
}

}  // namespace cairn::s3
