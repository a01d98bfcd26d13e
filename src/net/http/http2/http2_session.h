// Http2Session: HTTP/2 with nghttp2, and gRPC on top of it.
//
// nghttp2 handles the state of the connection and its streams, HPACK and flow control. The session
// opens and closes the streams, and passes each event to one of its parts. A part uses only those
// below it:
//
//     Http2Reader               turns DATA frames into messages and bodies
//     Http2Dispatcher           finds and calls the handlers
//     Http2Answers              answers a call or fails it
//     Http2Input, Http2Output   hold the request bodies and the unsent answers, within the budget
//     Http2Wire                 owns the nghttp2 connection, its pings and its drain
#pragma once

#include <nghttp2/nghttp2.h>

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "src/net/http/connection.h"
#include "src/net/http/http2/http2_answers.h"
#include "src/net/http/http2/http2_dispatcher.h"
#include "src/net/http/http2/http2_input.h"
#include "src/net/http/http2/http2_output.h"
#include "src/net/http/http2/http2_reader.h"
#include "src/net/http/http2/http2_stream.h"
#include "src/net/http/http2/http2_wire.h"
#include "src/net/http/session.h"

namespace cairn::http {

// Shared by all HTTP/2 sessions of a server.
class Http2Shared {
 public:
  explicit Http2Shared(const Options& options);
  Http2Shared(const Http2Shared&) = delete;
  Http2Shared& operator=(const Http2Shared&) = delete;
  ~Http2Shared();

  std::unique_ptr<Http2Stream> NewStream();
  void Recycle(std::unique_ptr<Http2Stream> stream);

  const nghttp2_session_callbacks* callbacks() const { return callbacks_; }
  const nghttp2_option* option() const { return option_; }

 private:
  nghttp2_session_callbacks* callbacks_ = nullptr;
  nghttp2_option* option_ = nullptr;
  std::vector<std::unique_ptr<Http2Stream>> free_;
};

class Http2Session final : public Session {
 public:
  explicit Http2Session(Connection& connection);

  static void SetCallbacks(nghttp2_session_callbacks* callbacks);

  bool OnData(std::string_view bytes) override;
  void Fill(std::string& out, size_t limit) override;
  bool finished() const override { return wire_.finished(!streams_.empty()); }
  void OnConnectionClosed() override;
  env::Time NextTimer() const override;
  bool OnTimer() override;
  void StartDrain() override { wire_.StartDrain(); }
  void WantFlush() override { connection_.MarkDirty(); }
  const Connection* connection() const override { return &connection_; }
  size_t Backlog() const override { return output_.backlog(); }
  env::Time IdleSince() const override {
    return streams_.empty() ? wire_.last_receive() : env::Time::Never();
  }
  bool AwaitsClient() const override;
  bool HasServed() const override { return header_block_.stream_id != 0; }

  void Reply(CallRef ref, std::string message, bool wrote) override;
  size_t Send(CallRef ref, std::string message) override;
  bool TrySend(CallRef ref, std::span<const std::string_view> pieces, size_t max_unsent) override;
  bool AwaitDrained(CallRef ref) override;
  void Finish(CallRef ref, const Status& status) override;
  void Abort(CallRef ref, const Status& status) override;
  void Fail(CallRef ref, const Status& status) override;
  size_t UnsentBytes(CallRef ref) const override;
  bool Cancelled(CallRef ref) const override { return streams_.FindUnanswered(ref) == nullptr; }
  void Attach(CallRef ref, std::unique_ptr<AnswerMaker> maker) override;
  void Begin(CallRef ref, uint64_t size, bool wrote) override;
  size_t SendPiece(CallRef ref, std::string piece) override;
  void HttpReply(CallRef ref, int status, std::string_view type, std::string body) override;
  void HttpBegin(CallRef ref, int status, std::string_view type) override;
  size_t HttpSend(CallRef ref, std::string piece) override;
  void HttpEnd(CallRef ref) override;
  void HttpBreak(CallRef ref) override;
  void HttpConsume(CallRef ref, size_t bytes) override;
  bool Holds(CallRef ref) const override { return streams_.Find(ref) != nullptr; }
  bool HandOver(CallRef ref) override;
  void Evict(CallRef ref, const Status& why) override;
  void Expire(CallRef ref) override;

  bool AwaitsRoom(CallRef call) const override;
  std::string_view SiteOf(CallRef call) const override { return streams_.Find(call)->head.site; }
  bool LetIn(CallRef call) override { return input_.LetIn(*streams_.Find(call)); }
  void RefuseWaiting(CallRef call, const Status& why) override;

 private:
  // The header block that is being read.
  struct HeaderBlock {
    int32_t stream_id = 0;
    env::Time since = env::Time::Never();  // Never: the block has ended
    Http2Stream* stream = nullptr;         // null for trailers and for a refused request
  };

  // ---- nghttp2's callbacks.
  static int OnBeginHeaders(nghttp2_session*, const nghttp2_frame* frame, void* self);
  static int OnHeader(nghttp2_session*, const nghttp2_frame* frame, const uint8_t* name,
                      size_t name_size, const uint8_t* value, size_t value_size, uint8_t flags,
                      void* self);
  static int OnFrame(nghttp2_session*, const nghttp2_frame* frame, void* self);
  static int OnDataChunk(nghttp2_session*, uint8_t flags, int32_t stream_id, const uint8_t* data,
                         size_t size, void* self);
  static int OnFrameSent(nghttp2_session*, const nghttp2_frame* frame, void* self);
  static int OnStreamClose(nghttp2_session*, int32_t stream_id, uint32_t error, void* self);
  static ssize_t ReadAnswer(nghttp2_session*, int32_t stream_id, uint8_t* into, size_t size,
                            uint32_t* flags, nghttp2_data_source* source, void* self);
  static int SendAnswer(nghttp2_session*, nghttp2_frame* frame, const uint8_t* frame_header,
                        size_t size, nghttp2_data_source* source, void* self);

  void OpenStream(int32_t stream_id);
  void CloseStream(Http2Stream& stream);
  void OnEndOfHeaders(int32_t stream_id, bool end_stream);
  void StartRequest(Http2Stream& stream);
  // These run in a later turn than their cause.
  void TellDrained(CallRef ref);
  void TellCancelled(CallRef ref);

  Connection& connection_;
  ServerContext& server_;
  StreamTable streams_;
  HeaderBlock header_block_;
  Http2Wire wire_;
  Http2Input input_;
  Http2Output output_;
  Http2Answers answers_;
  Http2Dispatcher dispatcher_;
  Http2Reader reader_;
};

std::unique_ptr<Session> NewHttp2Session(Connection& connection);

}  // namespace cairn::http
