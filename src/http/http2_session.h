// Http2Session: HTTP/2 with nghttp2, and gRPC on top of it.
//
// nghttp2 handles the state of the connection and its streams, HPACK and flow control. This class
// handles the calls. Request bytes are not copied if possible: a unary message that arrives in one
// frame goes to its handler directly from the loop's receive buffer. Answers wait in their stream's
// queue. They are copied once, into the connection's output, when flow control permits.
#pragma once

#include <nghttp2/nghttp2.h>

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "src/http/connection.h"
#include "src/http/http2_backlog.h"
#include "src/http/http2_pings.h"
#include "src/http/http2_stream.h"
#include "src/http/session.h"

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
  ~Http2Session() override;

  bool OnData(std::string_view bytes) override;
  void Fill(std::string& out, size_t limit) override;
  bool finished() const override;
  void OnConnectionClosed() override;
  env::Time NextTimer() const override;
  bool OnTimer() override;
  void StartDrain() override;
  void WantFlush() override;

  void Reply(CallRef ref, std::string message, bool wrote) override;
  size_t Send(CallRef ref, std::string message) override;
  bool TrySend(CallRef ref, std::span<const std::string_view> pieces, size_t max_unsent) override;
  bool AwaitDrained(CallRef ref) override;
  void Finish(CallRef ref, const Status& status) override;
  void Abort(CallRef ref, const Status& status) override;
  size_t UnsentBytes(CallRef ref) const override;
  bool Cancelled(CallRef ref) const override;
  void Attach(CallRef ref, std::unique_ptr<AnswerMaker> maker) override;
  void Begin(CallRef ref, uint64_t size, bool wrote) override;
  size_t SendPiece(CallRef ref, std::string piece) override;
  void HttpReply(CallRef ref, int status, std::string_view type, std::string body) override;
  void HttpBegin(CallRef ref, int status, std::string_view type) override;
  size_t HttpSend(CallRef ref, std::string piece) override;
  void HttpEnd(CallRef ref) override;
  void HttpBreak(CallRef ref) override;
  void HttpConsume(CallRef ref, size_t bytes) override;
  bool Holds(CallRef ref) const override { return Find(ref) != nullptr; }
  bool HandOver(CallRef ref) override;
  void Evict(CallRef ref, const Status& why) override;

  void OnDeadline(Http2Stream& stream);

  // ---- For Admission: a large request that waits.
  bool AwaitsRoom(CallRef call) const;
  const std::string& SiteOf(CallRef call) const { return Find(call)->site; }
  // Returns false if the connection has no memory for it now.
  bool LetIn(CallRef call);
  void RefuseWaiting(CallRef call, const Status& why);

 private:
  friend class Http2Shared;

  enum class Drain : uint8_t {
    kNone,
    kAnnounced,  // by the first GOAWAY; new requests are still served
    kFinal,      // the second GOAWAY has named the last request
  };
  // The header block that is being read.
  struct HeaderBlock {
    int32_t stream_id = 0;
    env::Time since = env::Time::Never();  // Never: the block has ended
    Http2Stream* stream = nullptr;         // null for trailers and for a refused request
  };

  // ---- nghttp2's callbacks (http2_session.cc).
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

  Http2Stream* StreamOf(int32_t stream_id) const {
    return static_cast<Http2Stream*>(nghttp2_session_get_stream_user_data(session_, stream_id));
  }
  // Null when the call is over.
  Http2Stream* Find(CallRef ref) const {
    Http2Stream* stream = streams_.At(ref.index());
    return stream != nullptr && stream->id == ref.stream() ? stream : nullptr;
  }
  CallRef RefOf(const Http2Stream& stream) const { return slot_.Ref(stream.index, stream.id); }

  // ---- Requests (http2_request.cc).
  void OpenStream(int32_t stream_id);
  void CheckTrailer(int32_t stream_id, std::string_view name);
  // Ends a stream whose request is malformed (RFC 9113, section 8.1.1).
  void RejectMalformed(Http2Stream& stream);
  void OnRequestHeaders(Http2Stream& stream);
  void StartGrpc(Http2Stream& stream);
  void OnBody(Http2Stream& stream, std::string_view chunk);
  void OnStreamingBody(Http2Stream& stream, std::string_view chunk);
  // Appends to stream.in. If the budget does not allow it, fails the call and returns false.
  bool Keep(Http2Stream& stream, std::string_view bytes);
  // Reserves the memory for a unary request once its length is known, or makes it wait for that.
  // Returns false if it was refused.
  bool Reserve(Http2Stream& stream, GrpcPrefix prefix);
  // Reserves the memory for a large request. Returns false if the connection has none.
  bool TakeRoom(Http2Stream& stream, size_t size);
  void WidenWindow(const Http2Stream& stream);
  // Sets the charge for the stream's input to `size` bytes. If the budget does not allow it, fails
  // the call and returns false.
  bool ChargeInput(Http2Stream& stream, size_t size);
  void DropInput(Http2Stream& stream);
  void CommitView();
  void OnEndOfRequest(Http2Stream& stream);
  void CountMessage(const Http2Stream& stream);
  void DispatchUnary(Http2Stream& stream, std::string_view body);
  void DispatchHttp(Http2Stream& stream, std::string_view body, bool whole);
  // Passes on the part of an HTTP request's body that has arrived, if the handler accepts that.
  void HandOnBody(Http2Stream& stream);
  // Like SimpleHttpAnswer, but breaks off an answer that has already started.
  void FailHttp(Http2Stream& stream, int status, std::string_view text);
  std::span<const std::string> MetadataOf(const Http2Stream& stream) const;
  CallInfo InfoOf(const Http2Stream& stream) const;
  // Returns an error if the message prefix is invalid.
  Status CheckPrefix(GrpcPrefix prefix) const;
  void StartUpload(Http2Stream& stream);
  void OnUploadPiece(Http2Stream& stream, std::string_view piece);
  void Consume(Http2Stream& stream, size_t bytes);
  void StopUploading(Http2Stream& stream);
  void FailStalledUploads(env::Time now);
  void Credit(size_t bytes);

  // ---- Answers (http2_answer.cc).
  // Ends the call with an error. What the client still sends is dropped.
  void FailCall(Http2Stream& stream, const Status& status);
  // Like FailCall, when the client has ended the call. A streaming handler is notified.
  void AbortCall(Http2Stream& stream, const Status& status);
  void CountHandled(Http2Stream& stream, StatusCode code);
  // Completes the answer: the trailers are sent after the queued data.
  void EndAnswer(Http2Stream& stream, const Status& status);
  // Marks the answer as complete. Its maker is destroyed in a later turn.
  void MarkAnswered(Http2Stream& stream);
  void SubmitGrpcHeaders(Http2Stream& stream);
  void SubmitTrailersOnly(Http2Stream& stream);
  void SubmitTrailers(Http2Stream& stream);
  void SubmitHttpHeaders(Http2Stream& stream, int status, std::string_view type, int64_t length,
                         bool body_follows);
  void SimpleHttpAnswer(Http2Stream& stream, int status, std::string_view text);
  void Resume(Http2Stream& stream);
  bool Queue(Http2Stream& stream, std::string message, bool raw);
  // For data that is already charged.
  void Enqueue(Http2Stream& stream, std::string message, bool raw);
  // Charges what will be queued. Returns false, and charges nothing, if the budgets do not allow
  // it.
  bool TakeBudget(size_t size);
  void DropQueue(Http2Stream& stream);
  void NotifyDrained();
  void TellDrained(CallRef ref);
  void TellCancelled(CallRef ref);
  void CloseStream(Http2Stream& stream);

  void Submit(int result);
  void OnPing();
  void SendFinalGoaway();

  Connection& connection_;
  ServerContext& server_;
  nghttp2_session* session_ = nullptr;
  bool failed_ = false;
  StreamTable streams_;

  HeaderBlock header_block_;
  // An incomplete DATA frame, or the only frame of a request. Its bytes are still in the receive
  // buffer.
  Http2Stream* view_stream_ = nullptr;
  std::string_view view_;
  size_t partial_streams_ = 0;  // streams with part of a message in `in`, or uploading
  env::Time uploads_seen_;      // when stalled uploads were last looked for

  std::string* out_ = nullptr;  // during Fill
  size_t fill_limit_ = 0;
  std::vector<CallRef> drained_;
  AnswerBacklog backlog_;
  size_t withheld_bytes_ = 0;  // window not returned yet, because too many answers are unsent

  Keepalive keepalive_;
  PingStrikes ping_strikes_;
  Drain drain_ = Drain::kNone;
  env::Time drain_started_;
};

std::unique_ptr<Session> NewHttp2Session(Connection& connection);

}  // namespace cairn::http
