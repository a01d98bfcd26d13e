#include "src/net/http/http2/http2_reader.h"

#include <algorithm>
#include <utility>

namespace cairn::http {

void Http2Reader::OnData(Http2Stream& stream, std::string_view chunk, bool last) {
  stream.body_bytes += chunk.size();
  const bool in_pieces = stream.in.uploading || stream.kind == Http2Stream::Kind::kStreaming;
  if (last && !in_pieces && stream.in.bytes.empty() && chunk.size() <= options_.max_body_bytes()) {
    return OnEndOfRequest(stream, chunk);
  }
  if (!chunk.empty()) OnBody(stream, chunk);
  if (last) OnEndOfRequest(stream, stream.in.bytes);
}

void Http2Reader::OnBody(Http2Stream& stream, std::string_view chunk) {
  if (stream.in.uploading) return OnUploadPiece(stream, chunk);
  if (stream.answered()) return;
  if (stream.kind == Http2Stream::Kind::kStreaming) {
    wire_.ConsumeStream(stream, chunk.size());
    return OnStreamingBody(stream, chunk);
  }
  Keep(stream, chunk);
}

bool Http2Reader::Keep(Http2Stream& stream, std::string_view bytes) {
  if (bytes.empty()) return true;
  const size_t size = stream.in.bytes.size() + bytes.size();
  if (stream.kind == Http2Stream::Kind::kHttp && size > options_.max_body_bytes()) {
    answers_.FailHttp(stream, 413, "the request is too large\n");
    return false;
  }
  if (stream.in.bytes.empty() && stream.kind == Http2Stream::Kind::kUnary &&
      size >= kGrpcPrefixBytes && !Reserve(stream, ReadGrpcPrefix(bytes.data()))) {
    return false;
  }
  if (!Charge(stream, size)) return false;
  input_.Append(stream, bytes);
  if (stream.kind == Http2Stream::Kind::kHttp) {
    dispatcher_.DispatchBody(stream, stream.in.bytes, /*whole=*/false);
  }
  if (stream.kind == Http2Stream::Kind::kUnary && size >= kGrpcPrefixBytes) {
    const GrpcPrefix prefix = ReadGrpcPrefix(stream.in.bytes.data());
    Status wrong = CheckPrefix(prefix);
    if (wrong.ok() && size > kGrpcPrefixBytes + prefix.length) {
      wrong = Status(StatusCode::kInternal, "grpc: more than one message in a unary request");
    }
    if (!wrong.ok()) {
      answers_.FailCall(stream, wrong);
      return false;
    }
  }
  return true;
}

bool Http2Reader::Reserve(Http2Stream& stream, GrpcPrefix prefix) {
  Status status = CheckPrefix(prefix);
  if (status.ok()) status = input_.Reserve(stream, kGrpcPrefixBytes + prefix.length);
  if (!status.ok()) answers_.FailCall(stream, status);
  return status.ok();
}

bool Http2Reader::Charge(Http2Stream& stream, size_t size) {
  if (input_.Charge(stream, size)) return true;
  const Status full = NoMemoryForRequest();
  if (stream.kind == Http2Stream::Kind::kHttp) {
    answers_.FailHttp(stream, 503, full.message() + "\n");
  } else {
    answers_.CancelCall(stream, full);
  }
  return false;
}

Status Http2Reader::CheckPrefix(GrpcPrefix prefix) const {
  if (prefix.flags == 1) {
    // Calls with an encoding other than identity were already refused because of their headers.
    return Status(StatusCode::kInternal,
                  "grpc: a message is marked as compressed in a call without grpc-encoding");
  }
  if (prefix.flags != 0) {
    return Status(StatusCode::kInternal, "grpc: malformed message prefix");
  }
  if (prefix.length > options_.max_request_bytes) {
    return MessageTooLarge(prefix.length, options_.max_request_bytes);
  }
  return OkStatus();
}

void Http2Reader::OnStreamingBody(Http2Stream& stream, std::string_view chunk) {
  while (!chunk.empty() && !stream.answered()) {
    if (stream.in.bytes.empty() && chunk.size() >= kGrpcPrefixBytes) {
      const GrpcPrefix prefix = ReadGrpcPrefix(chunk.data());
      if (Status wrong = CheckPrefix(prefix); !wrong.ok()) {
        answers_.CancelCall(stream, wrong);
        return;
      }
      const size_t size = kGrpcPrefixBytes + prefix.length;
      if (chunk.size() >= size) {
        dispatcher_.DispatchStreaming(stream, chunk.substr(kGrpcPrefixBytes, prefix.length));
        chunk.remove_prefix(size);
        continue;
      }
      Keep(stream, chunk);
      return;
    }
    // Take only enough to complete the prefix, and then the message.
    size_t wanted = kGrpcPrefixBytes;
    if (stream.in.bytes.size() >= kGrpcPrefixBytes) {
      wanted += ReadGrpcPrefix(stream.in.bytes.data()).length;
    }
    const size_t part = std::min(chunk.size(), wanted - stream.in.bytes.size());
    if (!Keep(stream, chunk.substr(0, part))) return;
    chunk.remove_prefix(part);
    if (stream.in.bytes.size() < kGrpcPrefixBytes) return;
    const GrpcPrefix prefix = ReadGrpcPrefix(stream.in.bytes.data());
    if (Status wrong = CheckPrefix(prefix); !wrong.ok()) {
      answers_.CancelCall(stream, wrong);
      return;
    }
    if (stream.in.bytes.size() == kGrpcPrefixBytes + prefix.length) {
      input_.Take(stream, [&](std::string_view message) {
        dispatcher_.DispatchStreaming(stream, message.substr(kGrpcPrefixBytes));
      });
    }
  }
}

void Http2Reader::OnUploadPiece(Http2Stream& stream, std::string_view piece) {
  stream.in.last_progress = wire_.last_receive();
  if (stream.maker == nullptr) return input_.Consume(stream, 0);  // dropped
  if (Charge(stream, stream.in.charge + piece.size())) {
    stream.maker->OnUpload(piece, /*last=*/false);
  }
}

void Http2Reader::OnEndOfRequest(Http2Stream& stream, std::string_view body) {
  stream.remote_closed = true;
  input_.StopUploading(stream);
  if (stream.answered()) return;
  if (stream.head.content_length >= 0 &&
      stream.body_bytes != static_cast<uint64_t>(stream.head.content_length)) {
    answers_.RejectMalformed(stream);
    return;
  }
  if (stream.kind == Http2Stream::Kind::kStreaming) {
    if (!stream.in.bytes.empty()) {
      answers_.CancelCall(stream, Status(StatusCode::kInternal,
                                         "grpc: the request ended in the middle of a message"));
      return;
    }
    stream.handler->OnHalfClose();
    return;
  }
  if (stream.kind == Http2Stream::Kind::kUnary) {
    EndUnary(stream, body);
  } else if (stream.upload()) {
    dispatcher_.EndUpload(stream);
  } else {
    dispatcher_.DispatchBody(stream, body, /*whole=*/true);
  }
}

void Http2Reader::EndUnary(Http2Stream& stream, std::string_view body) {
  if (body.size() < kGrpcPrefixBytes) {
    answers_.FailCall(stream,
                      Status(StatusCode::kInternal,
                             body.empty() ? "grpc: a unary request without a message"
                                          : "grpc: the request ended in the middle of a message"));
    return;
  }
  const GrpcPrefix prefix = ReadGrpcPrefix(body.data());
  Status wrong = CheckPrefix(prefix);
  body.remove_prefix(kGrpcPrefixBytes);
  if (wrong.ok() && body.size() != prefix.length) {
    wrong = Status(StatusCode::kInternal, body.size() < prefix.length
                                              ? "grpc: the request ended in the middle of a message"
                                              : "grpc: more than one message in a unary request");
  }
  if (!wrong.ok()) {
    answers_.FailCall(stream, wrong);
    return;
  }
  dispatcher_.DispatchUnary(stream, body);
}

env::Time Http2Reader::NextTimer() const {
  if (!input_.any_partial()) return env::Time::Never();
  return std::max(wire_.last_receive(), stalls_seen_) + options_.idle_request_timeout;
}

void Http2Reader::FailStalled(const StreamTable& streams, env::Time now) {
  if (!input_.any_partial()) return;
  stalls_seen_ = now;
  for (size_t i = 0; i < streams.end_index(); ++i) {
    Http2Stream* stream = streams.At(i);
    if (stream == nullptr || !input_.Stalled(*stream, now)) continue;
    if (stream->kind != Http2Stream::Kind::kHttp) {
      answers_.CancelCall(*stream, Status(StatusCode::kDeadlineExceeded,
                                          "the request stopped in the middle of a message"));
    } else if (stream->in.uploading || !stream->out.headers_sent) {
      answers_.FailHttp(*stream, 408, "the request stopped in the middle\n");
      // An upload stays open after its answer, so nothing else would end it.
      if (stream->out.ended) wire_.Reset(*stream, h2::Error::kNone);
    }
  }
}

}  // namespace cairn::http
