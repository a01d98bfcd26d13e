// For tests: a request as text, and a gateway's steps with it.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "src/services/s3/protocol/body.h"
#include "src/services/s3/protocol/client.h"
#include "src/services/s3/protocol/encoding.h"

namespace cairn::s3::testing {

// Those of the examples in Amazon's manual of S3.
inline constexpr int64_t kNow = 1'369'353'600;  // 24 May 2013
inline constexpr const char* kAccessKey = "AKIAIOSFODNN7EXAMPLE";
inline constexpr const char* kSecret = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY";

inline Signer NewSigner(std::string host = "examplebucket.s3.amazonaws.com") {
  return Signer({.host = std::move(host), .access_key = kAccessKey, .secret = kSecret});
}

// "Ok", or the error's code.
inline std::string_view Outcome(const MaybeError& error) {
  return error ? NameOf(error->code) : "Ok";
}

// Takes any text. Names must be in lower case, and the body is all that follows the head.
struct Message {
  explicit Message(std::string bytes) : text(std::move(bytes)), body(text) {
    std::string_view first = NextLine();
    raw.method = TakeUntil(' ', first);
    raw.target = TakeUntil(' ', first);
    for (std::string_view line = NextLine(); !line.empty(); line = NextLine()) {
      const std::string_view name = TakeUntil(':', line);
      fields.push_back({name, line.substr(line.starts_with(' ') ? 1 : 0)});
      if (name == "content-length") raw.length = ParseNumber(fields.back().value);
      if (name == "transfer-encoding") raw.chunked = true;
    }
    raw.fields = fields;
  }
  Message(const Message&) = delete;
  Message& operator=(const Message&) = delete;

  MaybeError Parse(std::string_view domain = {}) { return ParseRequest(raw, domain, &request); }

  MaybeError Verify(Verifier& verifier, int64_t now = kNow, std::string_view secret = kSecret) {
    if (MaybeError error = Parse("s3.amazonaws.com")) return error;
    Credentials credentials;
    if (MaybeError error = ReadCredentials(request, &credentials)) return error;
    if (credentials.access_key != kAccessKey) return Error{ErrorCode::kInvalidAccessKeyId};
    return verifier.Verify(request, credentials, secret, now, &payload);
  }

  // Needs `request` and `payload`. Fills `content` and `digests`.
  MaybeError ReadBody(size_t piece_bytes = SIZE_MAX, BodyKind kind = BodyKind::kObject) {
    BodyPlan plan;
    if (MaybeError error = PlanBody(request, payload, kind, &plan)) return error;
    BodyDecoder decoder(plan);
    BodyHasher hasher(plan);
    content.clear();
    std::string_view rest = body;
    do {
      const std::string_view piece = rest.substr(0, piece_bytes);
      rest.remove_prefix(piece.size());
      const size_t had = content.size();
      const auto keep = [this](std::string_view data) { content += data; };
      if (MaybeError error = decoder.Feed(piece, rest.empty(), keep)) return error;
      if (content.size() == had) continue;
      hasher.Announce(decoder.TakeChunks());
      hasher.Update(std::string_view(content).substr(had));
    } while (!rest.empty());
    return hasher.Finish(decoder, &digests);
  }

  std::string_view NextLine() {
    const std::string_view line = TakeUntil('\n', body);
    return line.substr(0, line.size() - (line.ends_with('\r') ? 1 : 0));
  }

  std::string text;
  std::string_view body;
  std::vector<http::Field> fields;
  http::RawRequest raw;
  Request request;
  Payload payload;
  std::string content;
  BodyDigests digests;
};

// `text` must contain `from`.
inline std::string Replaced(std::string text, std::string_view from, std::string_view to) {
  return text.replace(text.find(from), from.size(), to);
}

}  // namespace cairn::s3::testing
