#include "src/services/s3/protocol/canonical.h"

#include <algorithm>

#include "src/services/s3/protocol/encoding.h"

namespace cairn::s3 {
namespace {

void AppendWithSingleBlanks(std::string_view value, std::string* out) {
  if (value.find('\t') == std::string_view::npos && value.find(' ') == std::string_view::npos) {
    out->append(value);
    return;
  }
  const size_t begin = out->size();
  bool after_blank = false;
  for (const char c : value) {
    const bool blank = c == ' ' || c == '\t';
    if (!blank && after_blank && out->size() > begin) *out += ' ';
    if (!blank) *out += c;
    after_blank = blank;
  }
}

}  // namespace

void AppendCanonicalQuery(const NamedValues& query, std::string* out, bool sorts_values) {
  NamedValues encoded;
  encoded.reserve(query.size());
  for (const auto& [name, value] : query) {
    if (name == "X-Amz-Signature") continue;
    encoded.emplace_back(PercentEncoded(name, UrlPart::kQuery),
                         PercentEncoded(value, UrlPart::kQuery));
  }
  if (sorts_values) {
    std::sort(encoded.begin(), encoded.end());
  } else {
    std::ranges::stable_sort(encoded, {}, &NamedValues::value_type::first);
  }
  std::string_view separator;
  for (const auto& [name, value] : encoded) {
    out->append(std::exchange(separator, "&")).append(name).append("=").append(value);
  }
}

void MakeCanonicalRequest(const SignedParts& parts, std::string* out) {
  out->assign(parts.method) += '\n';
  AppendPercentEncoded(parts.path, UrlPart::kPath, out);
  *out += '\n';
  AppendCanonicalQuery(parts.query, out, parts.sorts_values);
  *out += '\n';
  for (std::string_view names = parts.signed_headers; !names.empty();) {
    const std::string_view name = TakeUntil(';', names);
    out->append(name) += ':';
    bool first = true;
    for (const http::Field& header : parts.headers) {
      if (header.name != name) continue;
      if (!std::exchange(first, false)) *out += ',';
      AppendWithSingleBlanks(header.value, out);
    }
    *out += '\n';
  }
  out->append("\n").append(parts.signed_headers).append("\n").append(parts.payload_hash);
}

void MakeStringToSign(std::string_view time, std::string_view scope,
                      std::string_view canonical_request, std::string* out) {
  out->assign(kSignatureAlgorithm).append("\n").append(time).append("\n").append(scope) += '\n';
  AppendHex(Hash(Algorithm::kSha256, canonical_request).view(), out);
}

Hmac SigningKey(std::string_view secret, std::string_view scope) {
  Hmac key(Algorithm::kSha256, "AWS4" + std::string(secret));
  while (!scope.empty()) key = Hmac(Algorithm::kSha256, key.Sign(TakeUntil('/', scope)).view());
  return key;
}

}  // namespace cairn::s3
