// Http2Session: the server's side of HTTP/2 (RFC 9113), and gRPC on top of it.
//
// The session opens and closes the streams, and passes each frame to one of its parts. A stream
// never closes within a call of its handler. A part uses only those below it:
//
//     Http2Reader               turns DATA frames into messages and bodies
//     Http2Dispatcher           finds and calls the handlers
//     Http2Answers              answers a call or fails it
//     Http2Input, Http2Output   hold the request bodies and the unsent answers, within the budget
//     Http2Wire                 flow control, turns to send, pings and the drain
#pragma once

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
  std::unique_ptr<Http2Stream> NewStream();
  void Recycle(std::unique_ptr<Http2Stream> stream);

 private:
  std::vector<std::unique_ptr<Http2Stream>> free_;
};

class Http2Session final : public Session, private h2::FrameReader::Listener {
 public:
  explicit Http2Session(Connection& connection);

  // Takes what follows the client's preface.
  bool OnData(std::string_view bytes) override;
  void Fill(std::string& out, size_t limit) override;
  bool finished() const override { return wire_.finished(!streams_.empty()); }
  void OnConnectionClosed() override;
  env::Time NextTimer() const override;
  bool OnTimer() override;
  void StartDrain() override { wire_.StartDrain(); }
  void WantFlush() override { connection_.MarkDirty(); }
  const Connection* connection() const override { return &connection_; }
  void EndStalled(CallRef ref, env::Duration time) override;
  env::Time IdleSince() const override {
    return streams_.empty() ? wire_.last_receive() : env::Time::Never();
  }
  bool AwaitsClient() const override;
  bool HasServed() const override { return wire_.last_stream() != 0; }

  bool HasRoom(CallRef ref, size_t bytes) override;
  void Reply(CallRef ref, std::string message) override;
  size_t Send(CallRef ref, std::string message) override;
  void SendJoined(CallRef ref, std::span<const std::string_view> pieces, size_t size) override;
  void Finish(CallRef ref, const Status& status) override;
  void Abort(CallRef ref, const Status& status) override;
  void Fail(CallRef ref, const Status& status) override;
  size_t UnsentBytes(CallRef ref) const override;
  bool Cancelled(CallRef ref) const override { return streams_.FindUnanswered(ref) == nullptr; }
  void Attach(CallRef ref, std::unique_ptr<AnswerMaker> maker) override;
  void LeaveAdmission(CallRef ref) override;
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
  h2::Error OnDataFrame(uint32_t id, std::string_view data, size_t counted,
                        bool end_stream) override;
  h2::Error OnHeaderBlock(uint32_t id, std::string_view block, bool end_stream) override;
  h2::Error OnReset(uint32_t id, uint32_t error) override;
  void OnSetting(h2::Setting setting, uint32_t value) override;
  h2::Error OnEndOfSettings(bool ack) override { return wire_.OnEndOfSettings(ack); }
  h2::Error OnPing(std::string_view payload, bool ack) override {
    return wire_.OnPing(payload, ack, !streams_.empty());
  }
  void OnGoaway(uint32_t, uint32_t, std::string_view) override { wire_.OnGoaway(); }
  h2::Error OnWindowUpdate(uint32_t id, uint32_t bytes) override;
  h2::Error OnTrailers(uint32_t id, std::string_view block, bool end_stream);
  h2::Error OnEndOfRead();

  // Null if the request is refused.
  Http2Stream* OpenStream(uint32_t id);
  void CloseStream(Http2Stream& stream);
  // Passes on a part of a request. It may close the stream.
  void Receive(Http2Stream& stream, std::string_view data, size_t counted, bool end_stream);
  void OnLastFrameSent(Http2Stream& stream);
  void StartRequest(Http2Stream& stream);
  // These run in a later turn than their cause.
  void TellDrained(CallRef ref) override;
  void TellCancelled(CallRef ref);

  Connection& connection_;
  ServerContext& server_;
  StreamTable streams_;
  h2::FrameReader frames_;
  h2::HpackDecoder decoder_;
  env::Time block_deadline_ = env::Time::Never();  // for an incomplete header block
  size_t block_charge_ = 0;
  bool windows_changed_ = false;  // by SETTINGS in this read
  Http2Wire wire_;
  Http2Input input_;
  Http2Output output_;
  Http2Answers answers_;
  Http2Dispatcher dispatcher_;
  Http2Reader reader_;
};

}  // namespace cairn::http
