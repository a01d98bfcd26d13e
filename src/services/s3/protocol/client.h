// The client's side, for tests, the simulator and the benchmark: it writes signed requests and reads
// answers. The caller moves the bytes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "src/net/http/client/answer_reader.h"
#include "src/services/s3/protocol/hashes.h"
#include "src/services/s3/protocol/request.h"

namespace cairn::s3 {

struct ClientRequest {
  std::string method = "GET";
  std::string path = "/";    // such as "/bucket/key", not encoded
  NamedValues query = {};    // not encoded
  NamedValues headers = {};  // with names in lower case; all are signed
};

enum class BodyForm : uint8_t {
  kSha256,
  kUnsigned,
  kSignedChunks,
  kSignedChunksAndTrailer,
  kUnsignedChunksAndTrailer,
};

struct BodyOptions {
  BodyForm form = BodyForm::kSha256;
  size_t chunk_bytes = 64 << 10;
  Algorithm trailer = Algorithm::kCrc32;
};

// `now` is in seconds since 1970.
class Signer {
 public:
  struct Options {
    std::string host = {};  // with its port
    std::string access_key = {};
    std::string secret = {};
    std::string region = "us-east-1";
  };
  explicit Signer(Options options) : options_(std::move(options)) {}

  // A whole HTTP/1.1 request.
  std::string Message(ClientRequest request, std::string_view body, int64_t now,
                      const BodyOptions& how = {});
  // Only the head, for a plain body. Without `sha256`, the body is not signed.
  std::string Head(ClientRequest request, uint64_t body_bytes, const Digest& sha256, int64_t now);
  // The path and query of a link.
  std::string Presign(ClientRequest request, int64_t now, int64_t expires_seconds);

 private:
  std::string Scope(int64_t now) const;
  const Hmac& KeyFor(const std::string& scope);
  // Returns the head without Content-Length and the empty line.
  std::string SignHead(ClientRequest request, std::string_view payload_hash, int64_t now,
                       Digest* signature);

  Options options_;
  std::string scope_;  // of key_
  std::optional<Hmac> key_;
};

using http::AnswerReader;
using http::ClientAnswer;

}  // namespace cairn::s3
