// Http2Reader: turns the DATA frames of one connection into gRPC messages and HTTP bodies, and ends
// the calls whose bodies are wrong or stalled.
//
// It copies as little as it can. A unary message that arrives in one frame goes to its handler
// directly from the loop's receive buffer.
#pragma once

#include <string_view>

#include "src/net/http/grpc.h"
#include "src/net/http/http2/http2_answers.h"
#include "src/net/http/http2/http2_dispatcher.h"
#include "src/net/http/http2/http2_input.h"
#include "src/net/http/http2/http2_stream.h"
#include "src/net/http/http2/http2_wire.h"

namespace cairn::http {

class Http2Reader {
 public:
  Http2Reader(const Options& options, Http2Wire& wire, Http2Input& input, Http2Answers& answers,
              Http2Dispatcher& dispatcher)
      : options_(options), wire_(wire), input_(input), answers_(answers), dispatcher_(dispatcher) {}

  // `last`: the request ends with this chunk, which may be empty.
  void OnData(Http2Stream& stream, std::string_view chunk, bool last);

  // The time for the next FailStalled.
  env::Time NextTimer() const;
  void FailStalled(const StreamTable& streams, env::Time now);

 private:
  void OnBody(Http2Stream& stream, std::string_view chunk);
  void OnEndOfRequest(Http2Stream& stream, std::string_view body);
  void OnStreamingBody(Http2Stream& stream, std::string_view chunk);
  void OnUploadPiece(Http2Stream& stream, std::string_view piece);
  void EndUnary(Http2Stream& stream, std::string_view body);
  // Appends to stream.in.bytes. Returns false if that has failed the call.
  bool Keep(Http2Stream& stream, std::string_view bytes);
  // These are like Http2Input's. If there is no room, they fail the call and return false.
  bool Reserve(Http2Stream& stream, GrpcPrefix prefix);
  bool Charge(Http2Stream& stream, size_t size);
  // Returns an error if the message prefix is invalid.
  Status CheckPrefix(GrpcPrefix prefix) const;

  const Options& options_;
  Http2Wire& wire_;
  Http2Input& input_;
  Http2Answers& answers_;
  Http2Dispatcher& dispatcher_;
  env::Time stalls_seen_;  // when stalled requests were last looked for
};

}  // namespace cairn::http
