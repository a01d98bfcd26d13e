// The body of a request in all its forms. The work has two halves, so that the costly one can run on
// a worker. BodyDecoder takes off the framing of aws-chunked. BodyHasher computes and checks all
// hashes and signatures. Nothing may become visible before BodyHasher::Finish has succeeded.
#pragma once

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/services/s3/protocol/errors.h"
#include "src/services/s3/protocol/hash_pair.h"
#include "src/services/s3/protocol/hashes.h"
#include "src/services/s3/protocol/request.h"
#include "src/services/s3/protocol/signature.h"

namespace cairn::s3 {

enum class BodyKind : uint8_t {
  kObject,      // of PutObject or UploadPart: it needs a length or chunks
  kRecord,      // the same, but at most kMaxRecordBytes
  kXml,         // at most kMaxXmlBytes; it may be missing
  kCompletion,  // the same, but a checksum in the head is that of the object, and is not read here
};

// What the head says about the body. It has no views.
struct BodyPlan {
  BodyKind kind = BodyKind::kObject;
  Payload payload = {};
  std::optional<uint64_t> size = {};  // without any framing; nullopt: known only at the end
  Digest md5 = {};                    // Content-MD5; empty: not given
  // The checksum to compute. If the client gives none, the caller may set another algorithm.
  Algorithm algorithm = Algorithm::kCrc64nvme;
  Digest checksum = {};  // from the head; empty: not given there
  bool checksum_in_trailer = false;

  bool checksum_given() const { return !checksum.empty() || checksum_in_trailer; }
};

MaybeError PlanBody(const Request& request, Payload payload, BodyKind kind, BodyPlan* plan);

struct SignedChunk {
  uint32_t size = 0;
  Digest signature = {};
};

class BodyDecoder {
 public:
  explicit BodyDecoder(const BodyPlan& plan);

  // Takes the next piece of HTTP's body, cut anywhere. `data` gets the content, as parts of `piece`.
  // With `last`, it checks that the body is complete. Do not call it again after an error.
  MaybeError Feed(std::string_view piece, bool last,
                  absl::FunctionRef<void(std::string_view)> data);
  // The signed chunks that have begun since the last call, for BodyHasher::Announce.
  std::vector<SignedChunk> TakeChunks() { return std::exchange(chunks_, {}); }
  uint64_t size() const { return size_; }  // of the content so far

  struct Trailer {
    std::string lines = {};  // as they are signed
    Digest checksum = {};
    Digest signature = {};
  };
  const Trailer& trailer() const { return trailer_; }

 private:
  enum class State : uint8_t { kPlain, kChunkHead, kData, kDataEnd, kTrailer };

  MaybeError Count(uint64_t bytes);
  MaybeError OnLine(std::string_view line);
  MaybeError OnChunkHead(std::string_view line);
  MaybeError OnTrailer(std::string_view line);
  MaybeError CheckEnd();

  BodyKind kind_;
  std::optional<uint64_t> announced_;
  std::optional<Algorithm> trailing_checksum_;
  bool signed_;
  bool signed_trailer_;
  State state_;
  std::string line_;  // the beginning of one that is cut
  uint64_t size_ = 0;
  size_t chunk_left_ = 0;
  size_t short_chunks_ = 0;
  size_t trailer_bytes_ = 0;
  std::vector<SignedChunk> chunks_;
  Trailer trailer_;
};

struct BodyDigests {
  Digest md5 = {};
  Digest checksum = {};  // by BodyPlan::algorithm
};

// It may move between threads, but only one may use it at a time.
class BodyHasher {
 public:
  explicit BodyHasher(BodyPlan plan);

  // Give it the decoder's chunks before their content. So take them after Feed, and pass them to
  // the worker in the same job as that content.
  void Announce(std::span<const SignedChunk> chunks);
  // The content, in order and cut anywhere.
  void Update(std::string_view bytes);
  // Call it once, after the decoder's last piece and the last Update. It is cheap. It takes the
  // decoder's remaining chunks itself.
  MaybeError Finish(BodyDecoder& decoder, BodyDigests* digests);

 private:
  void UpdateChunks(std::string_view bytes);

  BodyPlan plan_;
  HashPair pair_;  // its SHA-256 is that of the body, or of the current chunk
  Hasher checksum_;
  std::vector<SignedChunk> chunks_;
  size_t next_chunk_ = 0;
  size_t chunk_bytes_ = 0;  // that are hashed
  bool wrong_signature_ = false;
};

}  // namespace cairn::s3
