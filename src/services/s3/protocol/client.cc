#include "src/services/s3/protocol/client.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_cat.h>

#include <algorithm>
#include <charconv>
#include <vector>

#include "src/base/text.h"
#include "src/services/s3/protocol/canonical.h"
#include "src/services/s3/protocol/checksums.h"
#include "src/services/s3/protocol/encoding.h"
#include "src/services/s3/protocol/limits.h"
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

std::optional<std::string_view> ClientAnswer::Header(std::string_view name) const {
  return FindValue(headers, name);
}

size_t AnswerReader::Feed(std::string_view bytes) {
  const size_t all = bytes.size();
  while (!bytes.empty() && !done() && !failed()) {
    if (state_ == State::kBody) {
      const std::string_view part = bytes.substr(0, left_);
      if (keep_body_) answer_.body += part;
      body_bytes_ += part.size();
      left_ -= part.size();
      bytes.remove_prefix(part.size());
      if (left_ == 0) state_ = chunked_ ? State::kChunkHead : State::kDone;
      continue;
    }
    const bool whole = bytes.find('\n') != std::string_view::npos;
    line_ += TakeUntil('\n', bytes);
    if (line_.size() > kMaxHeadBytes) {
      state_ = State::kFailed;
    } else if (whole) {
      if (line_.ends_with('\r')) line_.pop_back();
      state_ = OnLine(line_);
      line_.clear();
    }
  }
  return all - bytes.size();
}

AnswerReader::State AnswerReader::OnLine(std::string_view line) {
  switch (state_) {
    case State::kStatus: {
      const bool http = TakeUntil(' ', line).starts_with("HTTP/1.");
      const uint64_t status = ParseNumber(TakeUntil(' ', line)).value_or(0);
      if (!http || status < 100 || status > 599) return State::kFailed;
      answer_ = {.status = static_cast<int>(status)};
      return State::kHeaders;
    }
    case State::kHeaders: {
      if (line.empty()) return OnHeadEnd();
      std::string name = absl::AsciiStrToLower(std::string(TakeUntil(':', line)));
      answer_.headers.emplace_back(std::move(name), Trim(line));
      return State::kHeaders;
    }
    case State::kChunkHead:
      if (line.empty()) return State::kChunkHead;  // the end of the chunk before
      if (std::from_chars(line.data(), line.data() + line.size(), left_, 16).ec != std::errc()) {
        return State::kFailed;
      }
      return left_ == 0 ? State::kTrailer : State::kBody;
    default:
      return line.empty() ? State::kDone : State::kTrailer;
  }
}

AnswerReader::State AnswerReader::OnHeadEnd() {
  if (answer_.status < 200) return State::kStatus;
  if (head_request_ || answer_.status == 204 || answer_.status == 304) return State::kDone;
  chunked_ = answer_.Header("transfer-encoding") == "chunked";
  if (chunked_) return State::kChunkHead;
  const std::optional<std::string_view> header = answer_.Header("content-length");
  unsized_ = takes_unsized_ && !header;
  const std::optional<uint64_t> length = unsized_ ? UINT64_MAX : ParseNumber(header.value_or(""));
  if (!length) return State::kFailed;
  left_ = *length;
  return left_ == 0 ? State::kDone : State::kBody;
}

}  // namespace cairn::s3
