#include "src/services/s3/protocol/client.h"

#include <absl/strings/str_cat.h>

#include <algorithm>
#include <vector>

#include "src/services/s3/protocol/canonical.h"
#include "src/services/s3/protocol/checksums.h"
#include "src/services/s3/protocol/encoding.h"
#include "src/services/s3/protocol/signature.h"
#include "src/services/s3/protocol/times.h"

namespace cairn::s3 {
namespace {

// Sorts the headers, and returns their names.
std::string SortHeaders(NamedValues& headers) {
  std::ranges::stable_sort(headers, {}, &NamedValues::value_type::first);
  std::string names;
  for (size_t i = 0; i < headers.size(); ++i) {
    if (i > 0 && headers[i].first == headers[i - 1].first) continue;
    names.append(i > 0 ? ";" : "").append(headers[i].first);
  }
  return names;
}

Digest SignRequest(const ClientRequest& request, std::string_view names,
                   std::string_view payload_hash, int64_t now, std::string_view scope,
                   const Hmac& key) {
  std::vector<http::Field> fields;
  fields.reserve(request.headers.size());
  for (const auto& [name, value] : request.headers) fields.push_back({name, value});
  std::string canonical, to_sign;
  MakeCanonicalRequest({request.method, request.path, request.query, fields, names, payload_hash},
                       &canonical);
  MakeStringToSign(AmzTime(now), scope, canonical, &to_sign);
  return key.Sign(to_sign);
}

std::string TargetOf(const ClientRequest& request) {
  std::string target = PercentEncoded(request.path, UrlPart::kPath);
  if (!request.query.empty()) AppendCanonicalQuery(request.query, &(target += '?'));
  return target;
}

std::string HeadEnd(uint64_t body_bytes) {
  return absl::StrCat("content-length: ", body_bytes, "\r\n\r\n");
}

std::string InChunks(std::string_view body, const BodyOptions& how, ChunkSigner signer) {
  const bool signs = how.form != BodyForm::kUnsignedChunksAndTrailer;
  std::string out;
  for (std::string_view rest = body;;) {
    const std::string_view chunk = rest.substr(0, how.chunk_bytes);
    rest.remove_prefix(chunk.size());
    absl::StrAppend(&out, absl::Hex(chunk.size()));
    if (signs) {
      out += ";chunk-signature=" + Hex(signer.SignChunk(Hash(Algorithm::kSha256, chunk)).view());
    }
    out += "\r\n";
    if (chunk.empty()) break;
    out.append(chunk) += "\r\n";
  }
  if (how.form == BodyForm::kSignedChunks) return out + "\r\n";
  const std::string line =
      std::string(KindOf(how.trailer).header) + ":" + Base64(Hash(how.trailer, body).view());
  out += line + "\r\n";
  if (signs) {
    out += "x-amz-trailer-signature:" +
           Hex(signer.SignTrailer(Hash(Algorithm::kSha256, line + "\n")).view()) + "\r\n";
  }
  return out + "\r\n";
}

}  // namespace

std::string Signer::Scope(int64_t now) const {
  return AmzTime(now).substr(0, 8) + "/" + options_.region + std::string(kScopeEnd);
}

const Hmac& Signer::KeyFor(const std::string& scope) {
  if (scope != scope_) {
    scope_ = scope;
    key_ = SigningKey(options_.secret, scope);
  }
  return *key_;
}

std::string Signer::SignHead(ClientRequest request, std::string_view payload_hash, int64_t now,
                             Digest* signature) {
  request.headers.emplace_back("host", options_.host);
  request.headers.emplace_back("x-amz-content-sha256", payload_hash);
  request.headers.emplace_back("x-amz-date", AmzTime(now));
  const std::string names = SortHeaders(request.headers), scope = Scope(now);
  *signature = SignRequest(request, names, payload_hash, now, scope, KeyFor(scope));
  std::string head = absl::StrCat(request.method, " ", TargetOf(request), " HTTP/1.1\r\n");
  for (const auto& [name, value] : request.headers)
    absl::StrAppend(&head, name, ": ", value, "\r\n");
  head.append("authorization: ").append(kSignatureAlgorithm);
  absl::StrAppend(&head, " Credential=", options_.access_key, "/", scope, ", SignedHeaders=", names,
                  ", Signature=", Hex(signature->view()), "\r\n");
  return head;
}

std::string Signer::Head(ClientRequest request, uint64_t body_bytes, const Digest& sha256,
                         int64_t now) {
  Digest signature;
  const std::string hash = sha256.empty() ? std::string(kUnsignedPayload) : Hex(sha256.view());
  return SignHead(std::move(request), hash, now, &signature) + HeadEnd(body_bytes);
}

std::string Signer::Message(ClientRequest request, std::string_view body, int64_t now,
                            const BodyOptions& how) {
  if (how.form == BodyForm::kSha256 || how.form == BodyForm::kUnsigned) {
    const Digest sha256 = how.form == BodyForm::kSha256 ? Hash(Algorithm::kSha256, body) : Digest();
    return Head(std::move(request), body.size(), sha256, now).append(body);
  }
  request.headers.emplace_back("content-encoding", "aws-chunked");
  request.headers.emplace_back("x-amz-decoded-content-length", std::to_string(body.size()));
  std::string_view hash = kSignedChunksPayload;
  if (how.form != BodyForm::kSignedChunks) {
    request.headers.emplace_back("x-amz-trailer", KindOf(how.trailer).header);
    hash = how.form == BodyForm::kSignedChunksAndTrailer ? kSignedTrailerPayload
                                                         : kUnsignedTrailerPayload;
  }
  Digest seed;
  const std::string head = SignHead(std::move(request), hash, now, &seed);
  const std::string chunks = InChunks(body, how, ChunkSigner(*key_, AmzTime(now), scope_, seed));
  return head + HeadEnd(chunks.size()) + chunks;
}

std::string Signer::Presign(ClientRequest request, int64_t now, int64_t expires_seconds) {
  request.headers.emplace_back("host", options_.host);
  const std::string names = SortHeaders(request.headers), scope = Scope(now);
  request.query.emplace_back("X-Amz-Algorithm", kSignatureAlgorithm);
  request.query.emplace_back("X-Amz-Credential", options_.access_key + "/" + scope);
  request.query.emplace_back("X-Amz-Date", AmzTime(now));
  request.query.emplace_back("X-Amz-Expires", std::to_string(expires_seconds));
  request.query.emplace_back("X-Amz-SignedHeaders", names);
  const Digest signature = SignRequest(request, names, kUnsignedPayload, now, scope, KeyFor(scope));
  return TargetOf(request) + "&X-Amz-Signature=" + Hex(signature.view());
}

}  // namespace cairn::s3
