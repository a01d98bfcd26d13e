#include "src/services/s3/protocol/body.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <charconv>

#include "src/base/check.h"
#include "src/base/hex.h"
#include "src/base/text.h"
#include "src/services/s3/protocol/checksums.h"
#include "src/services/s3/protocol/encoding.h"
#include "src/services/s3/protocol/limits.h"

namespace cairn::s3 {
namespace {

Error BadChunks(std::string_view why) {
  return {ErrorCode::kInvalidRequest, "the body is not valid aws-chunked: " + std::string(why)};
}

MaybeError CheckBodySize(BodyKind kind, uint64_t size) {
  if (kind == BodyKind::kRecord && size > kMaxRecordBytes) {
    return Error{ErrorCode::kEntityTooLarge, "a record has at most 16 MiB"};
  }
  if (kind >= BodyKind::kXml && size > kMaxXmlBytes) {
    return Error{ErrorCode::kMaxMessageLengthExceeded,
                 "the XML has more than " + std::to_string(kMaxXmlBytes) + " bytes"};
  }
  if (size <= kMaxBodyBytes) return {};
  return Error{ErrorCode::kEntityTooLarge, "one request may carry 5 GiB; use a multipart upload"};
}

MaybeError PlanSize(const Request& request, BodyPlan* plan) {
  const std::optional<std::string_view> decoded = request.Header("x-amz-decoded-content-length");
  if (plan->payload.chunked) {
    plan->size = ParseNumber(decoded.value_or(""));
    if (!plan->size) {
      return Error{ErrorCode::kMissingContentLength,
                   "a body in aws-chunked needs a number in x-amz-decoded-content-length"};
    }
  } else if (decoded && ParseNumber(*decoded) != request.raw.length) {
    // The framing would be stored as content.
    return Error{ErrorCode::kInvalidRequest,
                 "a body in aws-chunked needs an x-amz-content-sha256 that begins with STREAMING-"};
  } else if (request.raw.length || request.raw.chunked) {
    plan->size = request.raw.length;
  } else if (plan->kind < BodyKind::kXml) {
    return Error{ErrorCode::kMissingContentLength, "the header Content-Length is missing"};
  } else {
    plan->size = 0;
  }
  return CheckBodySize(plan->kind, plan->size.value_or(0));
}

MaybeError PlanChecksum(const Request& request, BodyPlan* plan) {
  std::optional<ChecksumHeader> header;
  if (plan->kind != BodyKind::kCompletion) {
    if (MaybeError error = FindChecksumHeader(request, &header)) return error;
  }
  if (const std::optional<std::string_view> trailer = request.Header("x-amz-trailer")) {
    const std::string name = absl::AsciiStrToLower(std::string(*trailer));
    if (header || !plan->payload.trailer || !name.starts_with(kChecksumPrefix)) {
      return Error{ErrorCode::kInvalidRequest,
                   "x-amz-trailer must name the request's only checksum, and needs an "
                   "x-amz-content-sha256 that ends in -TRAILER"};
    }
    plan->checksum_in_trailer = true;
    return ParseChecksumAlgorithm(name.substr(kChecksumPrefix.size()), &plan->algorithm);
  }
  if (!header) return {};
  plan->algorithm = header->algorithm;
  return ParseChecksum(header->algorithm, header->text, &plan->checksum);
}

// Empty if it is not one.
Digest ChunkSignatureOf(std::string_view hex) {
  const std::string bytes = FromHex(hex).value_or("");
  return bytes.size() == DigestBytes(Algorithm::kSha256) ? Digest(bytes) : Digest();
}

}  // namespace

MaybeError PlanBody(const Request& request, Payload payload, BodyKind kind, BodyPlan* plan) {
  *plan = {.kind = kind, .payload = std::move(payload)};
  if (MaybeError error = PlanSize(request, plan)) return error;
  if (const std::optional<std::string_view> md5 = request.Header("content-md5")) {
    const std::string bytes = FromBase64(*md5).value_or("");
    if (bytes.size() != DigestBytes(Algorithm::kMd5)) {
      return Error{ErrorCode::kInvalidDigest, "Content-MD5 must be the base64 of 16 bytes"};
    }
    plan->md5 = Digest(bytes);
  }
  return PlanChecksum(request, plan);
}

BodyDecoder::BodyDecoder(const BodyPlan& plan)
    : kind_(plan.kind),
      announced_(plan.size),
      signed_(plan.payload.signer.has_value()),
      signed_trailer_(signed_ && plan.payload.trailer),
      state_(plan.payload.chunked ? State::kChunkHead : State::kPlain) {
  if (plan.checksum_in_trailer) trailing_checksum_ = plan.algorithm;
}

MaybeError BodyDecoder::Feed(std::string_view piece, bool last,
                             absl::FunctionRef<void(std::string_view)> data) {
  while (!piece.empty()) {
    if (state_ == State::kPlain || state_ == State::kData) {
      const std::string_view content =
          state_ == State::kData ? piece.substr(0, chunk_left_) : piece;
      if (MaybeError error = Count(content.size())) return error;
      piece.remove_prefix(content.size());
      if (state_ == State::kData && (chunk_left_ -= content.size()) == 0) state_ = State::kDataEnd;
      data(content);
      continue;
    }
    const size_t end = piece.find('\n');
    const std::string_view part = piece.substr(0, end == std::string_view::npos ? end : end + 1);
    if (trailer_bytes_ + line_.size() + part.size() > kMaxTrailerBytes) {
      return BadChunks("a line or the trailer is too long");
    }
    line_ += part;
    piece.remove_prefix(part.size());
    if (end == std::string_view::npos) break;
    if (MaybeError error = OnLine(line_)) return error;
    line_.clear();
  }
  return last ? CheckEnd() : MaybeError();
}

MaybeError BodyDecoder::Count(uint64_t bytes) {
  size_ += bytes;
  if (announced_ && size_ > *announced_) {
    return Error{ErrorCode::kIncompleteBody,
                 "the body has more than the " + std::to_string(*announced_) + " announced bytes"};
  }
  return CheckBodySize(kind_, size_);
}

MaybeError BodyDecoder::OnLine(std::string_view line) {
  const bool crlf = line.ends_with("\r\n");
  if (state_ == State::kTrailer) trailer_bytes_ += line.size();
  line.remove_suffix(crlf ? 2 : 1);
  if (state_ == State::kTrailer) return OnTrailer(line);
  if (!crlf) return BadChunks("a line does not end in CR LF");
  if (state_ == State::kChunkHead) return OnChunkHead(line);
  if (!line.empty()) return BadChunks("a chunk is longer than its size");
  state_ = State::kChunkHead;
  return {};
}

MaybeError BodyDecoder::OnChunkHead(std::string_view line) {
  const std::string_view digits = TakeUntil(';', line);
  const char* const digits_end = digits.data() + digits.size();
  const auto [end, error] = std::from_chars(digits.data(), digits_end, chunk_left_, 16);
  if (error != std::errc() || end != digits_end) return BadChunks("a chunk's size is not in hex");
  if (chunk_left_ > kMaxChunkBytes) return BadChunks("a chunk has more than 16 MiB");
  state_ = chunk_left_ == 0 ? State::kTrailer : State::kData;
  if (!signed_) return {};
  const Digest signature =
      TakeUntil('=', line) == "chunk-signature" ? ChunkSignatureOf(line) : Digest();
  if (signature.empty()) return BadChunks("a chunk lacks its signature");
  if (chunk_left_ < kShortChunkBytes && ++short_chunks_ > kMaxShortChunks) {
    return BadChunks("too many chunks have less than 1 KiB");
  }
  chunks_.push_back({static_cast<uint32_t>(chunk_left_), signature});
  return {};
}

MaybeError BodyDecoder::OnTrailer(std::string_view line) {
  if (line.empty()) return {};
  if (!trailer_.signature.empty()) return BadChunks("a trailer follows the last signature");
  const std::string name = absl::AsciiStrToLower(std::string(TakeUntil(':', line)));
  const std::string_view value = Trim(line);
  if (signed_trailer_ && name == "x-amz-trailer-signature") {
    trailer_.signature = ChunkSignatureOf(value);
    if (trailer_.signature.empty()) return BadChunks("the trailer's signature is malformed");
    return {};
  }
  if (!trailing_checksum_ || name != KindOf(*trailing_checksum_).header ||
      !trailer_.checksum.empty()) {
    return BadChunks("a trailer comes twice, or x-amz-trailer has not announced it");
  }
  trailer_.lines.append(name).append(":").append(value).append("\n");
  return ParseChecksum(*trailing_checksum_, value, &trailer_.checksum);
}

MaybeError BodyDecoder::CheckEnd() {
  const auto lacks = [](std::string_view what) {
    return Error{ErrorCode::kIncompleteBody, "the body lacks " + std::string(what)};
  };
  if (announced_ && size_ < *announced_) {
    return lacks(std::to_string(*announced_ - size_) + " of the announced bytes");
  }
  if (state_ == State::kPlain) return {};
  if (state_ != State::kTrailer || !line_.empty()) return lacks("the end of its last chunk");
  if (trailing_checksum_ && trailer_.checksum.empty()) return lacks("the checksum in its trailer");
  if (signed_trailer_ && trailer_.signature.empty()) return lacks("the signature of its trailer");
  return {};
}

BodyHasher::BodyHasher(BodyPlan plan) : plan_(std::move(plan)), checksum_(plan_.algorithm) {}

void BodyHasher::Announce(std::span<const SignedChunk> chunks) {
  chunks_.erase(chunks_.begin(), chunks_.begin() + std::exchange(next_chunk_, 0));
  chunks_.insert(chunks_.end(), chunks.begin(), chunks.end());
}

void BodyHasher::Update(std::string_view bytes) {
  checksum_.Update(bytes);
  if (plan_.payload.signer) {
    UpdateChunks(bytes);
  } else if (!plan_.payload.sha256.empty() && plan_.algorithm != Algorithm::kSha256) {
    pair_.UpdateBoth(bytes);
  } else {
    pair_.UpdateMd5(bytes);
  }
}

void BodyHasher::UpdateChunks(std::string_view bytes) {
  for (; next_chunk_ < chunks_.size(); ++next_chunk_) {
    const SignedChunk& chunk = chunks_[next_chunk_];
    const std::string_view part = bytes.substr(0, chunk.size - chunk_bytes_);
    pair_.UpdateBoth(part);
    bytes.remove_prefix(part.size());
    chunk_bytes_ += part.size();
    if (chunk_bytes_ < chunk.size) return;
    const Digest signature = plan_.payload.signer->SignChunk(pair_.TakeSha256());
    if (!SameSignature(signature.view(), chunk.signature.view())) wrong_signature_ = true;
    chunk_bytes_ = 0;
  }
  CHECK(bytes.empty(), "a chunk was not announced");
}

MaybeError BodyHasher::Finish(BodyDecoder& decoder, BodyDigests* digests) {
  const BodyDecoder::Trailer& trailer = decoder.trailer();
  Payload& payload = plan_.payload;
  if (payload.signer) {
    Announce(decoder.TakeChunks());
    UpdateChunks({});
    CHECK_EQ(next_chunk_, chunks_.size());
    if (payload.trailer) {
      const Digest signature = payload.signer->SignTrailer(Hash(Algorithm::kSha256, trailer.lines));
      if (!SameSignature(signature.view(), trailer.signature.view())) wrong_signature_ = true;
    }
    if (wrong_signature_) {
      return Error{ErrorCode::kSignatureDoesNotMatch,
                   "a chunk or the trailer has a wrong signature"};
    }
  }
  *digests = {pair_.Md5(), checksum_.Finish()};
  if (!payload.sha256.empty() &&
      payload.sha256 !=
          (plan_.algorithm == Algorithm::kSha256 ? digests->checksum : pair_.TakeSha256())) {
    return Error{ErrorCode::kXAmzContentSHA256Mismatch,
                 "x-amz-content-sha256 is not the SHA-256 of the body"};
  }
  if (!plan_.md5.empty() && plan_.md5 != digests->md5) {
    return Error{ErrorCode::kBadDigest, "Content-MD5 is not the MD5 of the body"};
  }
  const Digest& given = plan_.checksum_in_trailer ? trailer.checksum : plan_.checksum;
  if (plan_.checksum_given() && given != digests->checksum) {
    return Error{ErrorCode::kBadDigest,
                 std::string(KindOf(plan_.algorithm).header) + " is not the checksum of the body"};
  }
  return {};
}

}  // namespace cairn::s3
