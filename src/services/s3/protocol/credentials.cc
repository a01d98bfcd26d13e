// ReadCredentials of signature.h.
#include <algorithm>
#include <array>

#include "src/base/text.h"
#include "src/services/s3/protocol/canonical.h"
#include "src/services/s3/protocol/encoding.h"
#include "src/services/s3/protocol/limits.h"
#include "src/services/s3/protocol/signature.h"
#include "src/services/s3/protocol/times.h"

namespace cairn::s3 {
namespace {

constexpr size_t kMaxScopeBytes = 128;

Error MalformedCredentials(const Credentials& credentials, std::string why) {
  return {credentials.form == Credentials::Form::kHeader
              ? ErrorCode::kAuthorizationHeaderMalformed
              : ErrorCode::kAuthorizationQueryParametersError,
          std::move(why)};
}

MaybeError CheckAlgorithm(std::string_view algorithm, const Credentials& credentials) {
  if (algorithm == kSignatureAlgorithm) return {};
  if (algorithm.starts_with("AWS4-ECDSA")) {
    return Error{ErrorCode::kNotImplemented,
                 "signatures of version 4A are not served; use version 4"};
  }
  return MalformedCredentials(credentials, "the signature's algorithm must be AWS4-HMAC-SHA256");
}

// A name that came twice would let a short request make a long canonical one.
bool AreDistinctNames(std::string_view names) {
  std::array<std::string_view, 16> few;
  size_t count = 0;
  for (std::string_view rest = names; !rest.empty(); ++count) {
    if (count == few.size()) {
      std::vector<std::string_view> all = Split(names, ';');
      std::ranges::sort(all);
      return all.size() <= http::kMaxFields && std::ranges::adjacent_find(all) == all.end();
    }
    few[count] = TakeUntil(';', rest);
    if (std::count(few.begin(), few.begin() + count, few[count]) > 0) return false;
  }
  return count > 0;
}

// Reads `credential`, and checks the other parts.
MaybeError FinishVersion4(std::string_view credential, Credentials* credentials) {
  credentials->access_key = TakeUntil('/', credential);
  credentials->scope = credential;
  const std::string_view end = credentials->for_sts ? "/sts/aws4_request" : kScopeEnd;
  if (credentials->access_key.empty() || credential.size() > kMaxScopeBytes ||
      credential.find('/') != 8 || std::ranges::count(credential, '/') != 3 ||
      !credential.ends_with(end)) {
    return MalformedCredentials(*credentials,
                                "the credential must be KEY/DATE/REGION" + std::string(end));
  }
  if (!AreDistinctNames(credentials->signed_headers)) {
    return MalformedCredentials(*credentials, "SignedHeaders must name each signed header once");
  }
  if (credentials->signature.empty()) {
    return MalformedCredentials(*credentials, "the signature is missing");
  }
  return {};
}

MaybeError ReadHeaderOfVersion2(std::string_view text, Credentials* credentials) {
  credentials->form = Credentials::Form::kHeaderV2;
  credentials->access_key = TakeUntil(':', text);
  credentials->signature = text;
  if (!credentials->access_key.empty() && !text.empty()) return {};
  return Error{ErrorCode::kInvalidArgument, "a signature of version 2 must be AWS KEY:SIGNATURE"};
}

MaybeError ReadSignatureHeader(std::string_view text, Credentials* credentials) {
  if (text.starts_with("AWS ")) return ReadHeaderOfVersion2(text.substr(4), credentials);
  if (MaybeError error = CheckAlgorithm(TakeUntil(' ', text), *credentials)) return error;
  std::string_view credential;
  while (!text.empty()) {
    std::string_view value = Trim(TakeUntil(',', text));
    const std::string_view name = TakeUntil('=', value);
    if (name == "Credential") credential = value;
    if (name == "SignedHeaders") credentials->signed_headers = value;
    if (name == "Signature") credentials->signature = value;
  }
  return FinishVersion4(credential, credentials);
}

MaybeError ReadAuthorization(const Request& request, std::string_view text,
                             Credentials* credentials) {
  if (MaybeError error = ReadSignatureHeader(text, credentials)) return error;
  const std::string_view date =
      request.Header("x-amz-date").value_or(request.Header("date").value_or(""));
  std::optional<int64_t> time = ParseAmzTime(date);
  if (!time) time = ParseHttpTime(date);
  if (!time) {
    return Error{ErrorCode::kAccessDenied, "a signed request needs a valid x-amz-date or Date"};
  }
  credentials->signed_at = *time;
  return {};
}

MaybeError ReadLink(const Request& request, Credentials* credentials) {
  const auto parameter = [&](std::string_view name) { return request.Query(name).value_or(""); };
  credentials->form = Credentials::Form::kQuery;
  credentials->signed_headers = parameter("X-Amz-SignedHeaders");
  credentials->signature = parameter("X-Amz-Signature");
  if (MaybeError error = CheckAlgorithm(parameter("X-Amz-Algorithm"), *credentials)) return error;
  if (MaybeError error = FinishVersion4(parameter("X-Amz-Credential"), credentials)) return error;
  const std::optional<int64_t> time = ParseAmzTime(parameter("X-Amz-Date"));
  if (!time) return MalformedCredentials(*credentials, "X-Amz-Date must be like 20260102T030405Z");
  const auto seconds = static_cast<int64_t>(ParseNumber(parameter("X-Amz-Expires")).value_or(0));
  if (seconds < 1 || seconds > kMaxExpiresSeconds) {
    return Error{ErrorCode::kAccessDenied,
                 "X-Amz-Expires must be 1 to " + std::to_string(kMaxExpiresSeconds) + " seconds"};
  }
  credentials->signed_at = *time;
  credentials->expires_at = *time + seconds;
  return {};
}

MaybeError ReadLinkOfVersion2(const Request& request, Credentials* credentials) {
  credentials->form = Credentials::Form::kQueryV2;
  credentials->access_key = request.Query("AWSAccessKeyId").value_or("");
  credentials->signature = request.Query("Signature").value_or("");
  const std::optional<uint64_t> expires = ParseNumber(request.Query("Expires").value_or(""));
  if (credentials->access_key.empty() || credentials->signature.empty() || !expires) {
    return MalformedCredentials(*credentials,
                                "a link of version 2 needs AWSAccessKeyId, Expires and Signature");
  }
  credentials->expires_at = static_cast<int64_t>(*expires);
  return {};
}

}  // namespace

bool IsForSts(const Request& request) {
  return request.bucket.empty() && request.raw.method == "POST" &&
         (request.Query("Action") || request.Header("content-type")
                                         .value_or("")
                                         .starts_with("application/x-www-form-urlencoded"));
}

MaybeError ReadCredentials(const Request& request, Credentials* credentials) {
  *credentials = {.for_sts = IsForSts(request)};
  const std::string_view header = request.Header("authorization").value_or("");
  const bool link = request.Query("X-Amz-Algorithm") || request.Query("X-Amz-Credential") ||
                    request.Query("X-Amz-Signature");
  const bool link_of_2 = request.Query("AWSAccessKeyId") || request.Query("Signature");
  if ((!header.empty() && (link || link_of_2)) || (link && link_of_2)) {
    return Error{ErrorCode::kInvalidArgument, "the request has two signatures"};
  }
  if (!header.empty()) return ReadAuthorization(request, header, credentials);
  if (link) return ReadLink(request, credentials);
  if (link_of_2) return ReadLinkOfVersion2(request, credentials);
  credentials->form = Credentials::Form::kNone;
  return Error{ErrorCode::kAccessDenied, "the request has no signature"};
}

MaybeError ReadFormCredentials(const Request& request, Credentials* credentials) {
  const auto field = [&](std::string_view name) { return request.Header(name).value_or(""); };
  *credentials = {};
  if (field("policy").empty()) {
    return Error{ErrorCode::kAccessDenied, "the form has no policy; forms must be signed"};
  }
  if (field("x-amz-credential").empty()) {
    credentials->form = Credentials::Form::kPolicyV2;
    credentials->access_key = field("awsaccesskeyid");
    credentials->signature = field("signature");
    if (!credentials->access_key.empty() && !credentials->signature.empty()) return {};
    return Error{
        ErrorCode::kInvalidArgument,
        "a form needs x-amz-credential and x-amz-signature, or AWSAccessKeyId and signature"};
  }
  credentials->form = Credentials::Form::kPolicy;
  credentials->signed_headers = "policy";
  credentials->signature = field("x-amz-signature");
  if (MaybeError error = CheckAlgorithm(field("x-amz-algorithm"), *credentials)) return error;
  return FinishVersion4(field("x-amz-credential"), credentials);
}

}  // namespace cairn::s3
