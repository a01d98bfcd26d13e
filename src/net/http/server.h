// The protocol part of the front end: HTTP/2 with gRPC, and HTTP/1.1, on one port. It does not know
// what the methods mean. The services register them.
//
// Memory: each byte of an unfinished request or an unsent answer is charged to a budget of the
// server and one of its connection. Flow-control windows only open when the budget has room, so no
// client can make the process grow. Unsent answers leave a quarter of the budget to requests, so
// clients that do not read cannot lock out others. Handlers ask before they send: see CallOutput.
//
// A request that exceeds a limit of Options gets the documented gRPC or HTTP error. This affects
// only its own stream or connection.
//
// Handlers run on the executor's loop, or on that of their site (sites.h). Only that loop may use their
// calls. Output is collected and written once for each connection at the end of the turn.
#pragma once

#include <absl/functional/any_invocable.h>

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/duration_histogram.h"
#include "src/base/memory_pool.h"
#include "src/base/status.h"
#include "src/env/env.h"

namespace cairn::http {

class Session;
struct SessionSlot;

// Refers to a request. If the request has ended, or its client or the server is gone, all calls on
// it do nothing. It is a plain value of 24 bytes and cheap to copy.
class CallRef {
 public:
  CallRef() = default;
  CallRef(SessionSlot* slot, uint32_t generation, uint32_t index, int32_t stream)
      : slot_(slot), generation_(generation), index_(index), stream_(stream) {}

  // Returns the call's session, or null if it is gone. For src/net/http only.
  Session* session() const;
  uint32_t index() const { return index_; }
  int32_t stream() const { return stream_; }

 private:
  SessionSlot* slot_ = nullptr;
  uint32_t generation_ = 0;
  uint32_t index_ = 0;  // where the session keeps the call
  int32_t stream_ = 0;  // unique on a connection, to detect a reused index
};

// What a client sent with a call. The views are only valid during the handler's call.
struct CallInfo {
  std::string_view path;  // such as "/etcdserverpb.KV/Put"
  std::string_view peer;  // such as "127.0.0.1:50312"
  // Of the client's verified certificate; empty without one. As in etcd, the JSON gateway's calls
  // have none.
  std::string_view common_name = {};
  // For a call from within the process: what its starter knows about the client. The handler must
  // know its type. It is lost if the call has to wait, or to leave its loop.
  std::shared_ptr<const void> known = {};
  env::Time deadline = env::Time::Never();  // from grpc-timeout
  // The values of the fields that Options::metadata names, in that order. Missing ones are empty.
  std::span<const std::string> metadata = {};
  std::string_view site = {};  // the one that the client names (sites.h); empty: none
  // Suspended::state, if the call began with another handler. No client can set it.
  std::string_view resumed = {};
};

// What another handler of the same method needs to go on with a call.
struct Suspended {
  std::string state = {};  // it finds this in CallInfo::resumed
  // It gets these as if the client had sent them. A unary call has exactly one.
  std::vector<std::string> messages = {};
};

// Makes an answer that takes time or is sent in pieces. The call owns it after Attach and destroys
// it when the call ends for any reason, which stops the work. It is never destroyed within a call
// that it makes itself.
class AnswerMaker {
 public:
  virtual ~AnswerMaker() = default;
  // Asking for room is worth another try. See CallOutput.
  virtual void OnDrained() {}
  // More of the request's body has arrived. Only called if a handler of HandleHttpStream has run
  // without the complete body. `body` is everything so far and is valid until the next call.
  // `whole`: the body is complete.
  virtual void OnBody(std::string_view /*body*/, bool /*whole*/) {}
  // The next piece of an upload (Server::HandleHttpUpload). It is only valid during the call, and
  // may be empty if it is the last. `last` comes once, also without a body. If the body breaks off,
  // the call ends without it. Nothing comes after the answer is complete.
  virtual void OnUpload(std::string_view /*piece*/, bool /*last*/) {}
  // Like StreamHandler::Suspend.
  virtual std::optional<Suspended> Suspend() { return std::nullopt; }
};

// The maximum size of a message in the clients' protobuf libraries, whatever their settings.
inline constexpr uint64_t kMaxMessageBytes = INT32_MAX;

// The server stops taking an upload while about this much of it is handed out and not consumed.
inline constexpr size_t kUploadWindow = 1 << 20;

// What all kinds of calls have in common. There is one way to send: ask HasRoom, and then make the
// data and send it. After a no, the call's handler or maker gets OnDrained in a later turn, and asks
// again. OnDrained also comes when all that Send has queued has left, so it may find nothing to do.
//
// Data that was asked for never fails for lack of room. A handler may send without asking what is
// short, or what it cannot make later, such as the answer to a write. That ends the call only if its
// connection or the server is already beyond its whole budget.
class CallOutput {
 public:
  CallOutput() = default;
  explicit CallOutput(CallRef ref) : ref_(ref) {}
  // Whether about `bytes` may be sent now. True if the call has ended, which drops all data.
  bool HasRoom(size_t bytes);
  // The same question for the memory that the work on a large answer needs. After a yes, the call
  // has `bytes` in total until it ends. So the calls of a burst take turns.
  bool Reserve(size_t bytes);
  size_t unsent_bytes() const;
  // The call has ended: it was answered, the client has reset the stream or gone, or its deadline
  // has passed. Any work for it can stop.
  bool cancelled() const;
  CallRef ref() const { return ref_; }

 protected:
  CallRef ref_;
};

// Answers a unary call once, immediately or later.
class UnaryCall : public CallOutput {
 public:
  using CallOutput::CallOutput;
  // `message` is the encoded response without gRPC's prefix. Beyond the budget, the call fails with
  // RESOURCE_EXHAUSTED.
  void Reply(std::string message);
  // The same for a call that has changed data. It fails with UNAVAILABLE instead, which does not
  // imply that nothing happened.
  void ReplyToWrite(std::string message);
  void Fail(const Status& status);
  // Like Fail, for a client that reads nothing. Unsent data is dropped. The status can no longer be
  // sent after that, so the client sees a cancelled call.
  void Abort(const Status& status);
  // If the call has ended, `maker` is destroyed immediately.
  void Attach(std::unique_ptr<AnswerMaker> maker);
  // For an answer that is too large to keep whole. Begin takes its exact length, at most
  // kMaxMessageBytes. Send adds bytes in pieces of any size, and the last byte ends the call. Fail
  // then resets the stream, because a status cannot follow half a message. `wrote`: the reset must
  // not invite the client to repeat the call.
  void Begin(uint64_t size, bool wrote = false);
  size_t Send(std::string piece);  // returns unsent_bytes()
};

// Sends the messages of a streaming call.
class StreamCall : public CallOutput {
 public:
  using CallOutput::CallOutput;
  // Queues one message and returns unsent_bytes(). Beyond the budget, the call ends with
  // RESOURCE_EXHAUSTED.
  size_t Send(std::string message);
  // HasRoom and Send in one, for a message in pieces. False: nothing was queued. A success causes no
  // OnDrained, so streams that never fill up are not woken.
  bool TrySend(std::span<const std::string_view> pieces);
  void Finish(const Status& status);
  void Abort(const Status& status);  // like UnaryCall::Abort
};

// Receives the messages of a streaming call. Destroyed when the stream ends for any reason.
class StreamHandler {
 public:
  virtual ~StreamHandler() = default;
  virtual void OnMessage(std::string_view message) = 0;
  virtual void OnHalfClose() = 0;  // the client will send no more
  // The call was ended by the client, its deadline, a malformed message or a broken connection. Not
  // called after Finish.
  virtual void OnCancelled() = 0;
  virtual void OnDrained() {}  // like AnswerMaker's
  // Gives the call up, so that another handler goes on with it. This one must not use the call
  // afterwards, and is destroyed. nullopt: it cannot do that, or not now.
  virtual std::optional<Suspended> Suspend() { return std::nullopt; }
};

// The caller of a method within the process, see Server::StartLocal.
class LocalReceiver {
 public:
  virtual ~LocalReceiver() = default;
  // One message of the answer. Like OnPiece, it returns how many bytes the reader has not taken
  // yet.
  virtual size_t OnMessage(std::string message) = 0;
  // A unary answer in pieces (UnaryCall::Begin): first its length, then its bytes.
  virtual void OnBegin(uint64_t size) = 0;
  virtual size_t OnPiece(std::string piece) = 0;
  virtual size_t unsent_bytes() const = 0;
  // Like CallOutput's. After a no, the receiver owes LocalCall::Drained. One that passes the answer
  // on to a client asks that client's call.
  virtual bool HasRoom(size_t /*bytes*/) { return unsent_bytes() == 0; }
  virtual bool Reserve(size_t /*bytes*/) { return true; }
  // The last event. It may come within any call on the LocalCall, which must not be destroyed then.
  virtual void OnDone(const Status& status) = 0;
};

// The caller of a method who finds the next handler itself when the call is suspended.
class FollowingReceiver : public LocalReceiver {
 public:
  // Comes instead of OnDone, and the same rule holds.
  virtual void OnSuspended(Suspended suspended) = 0;
};

class LocalCall {
 public:
  virtual ~LocalCall() = default;  // cancels an unfinished call; no event follows
  virtual bool streaming() const = 0;
  // For a unary method, call this exactly once. `message` is not used after the call.
  virtual void Send(std::string_view message) = 0;
  virtual void HalfClose() = 0;
  // Call this when the reader has taken everything, or has room again. The handler is notified.
  virtual void Drained() = 0;
};

// A request over HTTP/1.1, or over HTTP/2 without gRPC.
struct HttpRequest {
  std::string_view method;  // such as "GET"
  std::string_view path;    // such as "/health", without the query
  std::string_view query;   // such as "exclude=...", without '?'
  std::string_view body;
  bool body_whole = true;   // otherwise the AnswerMaker gets the rest
  bool body_stays = false;  // valid until the call ends, not only until the handler returns
  std::string_view peer;
  std::string_view common_name = {};      // as in CallInfo
  std::span<const std::string> metadata;  // as in CallInfo
  std::string_view site = {};             // as in CallInfo
};

class HttpCall : public CallOutput {
 public:
  using CallOutput::CallOutput;
  void Reply(int status, std::string_view content_type, std::string body);
  void Attach(std::unique_ptr<AnswerMaker> maker);  // like UnaryCall::Attach
  // A streamed answer in chunks: call Begin, then Send any number of times, then End. Send returns
  // the number of unsent bytes. Break ends the answer so that the client sees that it is
  // incomplete.
  void Begin(int status, std::string_view content_type);
  size_t Send(std::string piece);
  void End();
  void Break();
  // The maker of an upload is done with this many bytes of its pieces. It may call this within
  // OnUpload or later. Until then the bytes are charged to the connection.
  void Consume(size_t bytes);
};

// `message` is only valid during the call.
using UnaryHandler =
    absl::AnyInvocable<void(const CallInfo& info, std::string_view message, UnaryCall call)>;
using StreamFactory =
    absl::AnyInvocable<std::unique_ptr<StreamHandler>(const CallInfo& info, StreamCall call)>;
using HttpHandler = absl::AnyInvocable<void(const HttpRequest& request, HttpCall call)>;
// Returns Ok if `site` has room for large requests of `bytes` in total.
using Gatekeeper = absl::AnyInvocable<Status(std::string_view site, size_t bytes)>;

struct Options {
  size_t max_request_bytes = 1572864 + 512 * 1024;  // for one message: etcd's limit plus its slack
  size_t max_header_bytes = 64 << 10;
  uint32_t max_concurrent_streams = 1u << 20;  // for each connection
  size_t connection_budget_bytes = 64 << 20;
  size_t server_budget_bytes = 512 << 20;
  MemoryPool::Share memory = {};  // the server may exceed its budget by the credit of this
  env::Duration keepalive_min_time = env::seconds(5);  // more frequent pings are strikes
  // An idle client is pinged after this time.
  env::Duration keepalive_interval = env::seconds(7200);
  env::Duration keepalive_timeout = env::seconds(20);
  // For a preface, header block or HTTP/1 request that makes no progress.
  env::Duration idle_request_timeout = env::seconds(30);
  // A large unary request that has waited this long for admission is refused.
  env::Duration large_request_timeout = env::seconds(7);
  // For an HTTP/1 connection between two requests.
  env::Duration idle_http1_timeout = env::seconds(120);
  // An HTTP/1 client may close its half after its requests and wait for the answers, or it may have
  // left. If the answer takes longer than this, the server assumes that it has left.
  env::Duration half_closed_timeout = env::seconds(5);
  // For a client that reads none of its unsent data.
  env::Duration stalled_write_timeout = env::seconds(60);
  size_t max_connections = 65536;  // a further one takes the place of an idle one, or is closed
  // If false, HTTP/2 connections, and therefore gRPC, are closed.
  bool http2 = true;
  // The fields of a request that handlers want to see, in lower case. This cannot name those that
  // the server reads itself, such as grpc-timeout. Repeated fields must have equal values.
  std::vector<std::string> metadata;
  // Pages from these origins ("*": all) may use the HTTP part. The server answers their OPTIONS
  // requests itself.
  std::vector<std::string> cors_origins;
  // The host names that HTTP requests without TLS may be sent to; empty: all. See allowed_hosts.h.
  std::vector<std::string> allowed_hosts;
  // A request names the site NAME by the value of this field, which is in lower case, or by the host
  // NAME.DOMAIN. Either may be empty. A request that names two different sites is refused.
  std::string site_field;
  std::string site_domain;

  // With what the server can borrow now.
  size_t server_limit_bytes() const { return server_budget_bytes + memory.credit(); }
  // An HTTP body may contain a message as JSON. Base64 turns 3 bytes into 4 characters, and escapes
  // take more.
  size_t max_body_bytes() const { return 2 * max_request_bytes; }
  // A message is queued whole, so a larger one would take the memory of all other clients.
  size_t max_sent_message_bytes() const { return server_budget_bytes / 2; }
};

struct ServerStats {
  uint64_t connections = 0, connections_total = 0;
  uint64_t streams = 0;
  uint64_t requests = 0;  // messages from clients, and HTTP requests
  uint64_t bytes_received = 0, bytes_sent = 0;
  size_t budget_used = 0;
  size_t unsent_bytes = 0;  // the part of that which answers use
};

// Counters of one gRPC method, for the grpc_server_* metrics.
struct MethodStats {
  // The same bounds as in gRPC's servers in Go.
  static constexpr std::array<env::Duration, 11> kHandlingBounds = {
      env::milliseconds(5),    env::milliseconds(10),   env::milliseconds(25),
      env::milliseconds(50),   env::milliseconds(100),  env::milliseconds(250),
      env::milliseconds(500),  env::milliseconds(1000), env::milliseconds(2500),
      env::milliseconds(5000), env::milliseconds(10000)};

  std::string path;
  bool stream = false;
  uint64_t started = 0, messages_received = 0, messages_sent = 0;
  uint64_t handled[17] = {};                    // by status code
  DurationHistogram handling{kHandlingBounds};  // time from a call's headers to its status

  void CountHandled(StatusCode code, env::Duration took) {
    ++handled[static_cast<size_t>(code)];
    handling.Observe(took);
  }
};

// Adds each of `more` to the method with its path. `sum` stays sorted by path.
void AddMethodStats(std::span<const MethodStats> more, std::vector<MethodStats>* sum);

// Where services register their handlers: a whole server, or one of its sites (sites.h).
class Routes {
 public:
  virtual ~Routes() = default;

  virtual void HandleUnary(std::string path, UnaryHandler handler) = 0;
  virtual void HandleStream(std::string path, StreamFactory factory) = 0;
  // If `prefix` ends with '/', it covers the whole subtree, otherwise only this path. The longest
  // match wins.
  virtual void HandleHttp(std::string prefix, HttpHandler handler) = 0;
  // Asked when the length of a unary gRPC request above 32 KiB becomes known, with the total size
  // of all such requests being received. While it returns an error, the request waits and its body
  // is not read. If it waits too long, it is refused with that error (admission.h).
  virtual void SetGatekeeper(Gatekeeper gatekeeper) = 0;

  // Calls a registered method from within the process. The same handler answers it, without a
  // connection. `info` names the method, and its views are not used after this call. It may give
  // the values of the first fields of Options::metadata only. If there is no such method, this
  // fails like a call over a connection. `receiver` must outlive the call.
  virtual Result<std::unique_ptr<LocalCall>> StartLocal(const CallInfo& info,
                                                        LocalReceiver* receiver) = 0;

  // These are of the whole server. The options never change, so any loop may read them.
  virtual const Options& options() const = 0;
  virtual ServerStats stats() const = 0;
  virtual std::vector<MethodStats> method_stats() const = 0;
};

class Server : public Routes {
 public:
  static std::unique_ptr<Server> Create(env::Env env, const Options& options);

  // Like HandleHttp, for one path. The handler may be called before the body is complete, because a
  // client may leave it open to send more later.
  virtual void HandleHttpStream(std::string path, HttpHandler handler) = 0;
  // For bodies of any length, at exactly this path. The handler runs when the headers are complete,
  // with an empty `body`. Before it returns, it answers or attaches a maker, which gets the body in
  // OnUpload. After an early answer, the server reads the rest of the body and drops it.
  virtual void HandleHttpUpload(std::string path, HttpHandler handler) = 0;

  Result<env::Address> Listen(const env::Address& address) { return ListenFor({}, address); }
  // All requests to this address name `site`.
  virtual Result<env::Address> ListenFor(std::string site, const env::Address& address) = 0;
  // Closes those addresses again, and the connections that have come through them.
  virtual void StopListeningFor(const std::string& site) = 0;
  // Stops accepting connections and notifies the clients with two GOAWAYs. Calls may finish until
  // `grace` has passed. Then all connections are closed, and `done` runs.
  virtual void Shutdown(env::Duration grace, env::Task done) = 0;

  // Destroys the makers of calls that have ended, which otherwise live until the end of the turn.
  // None of them may be running.
  virtual void DestroyRetired() = 0;
};

}  // namespace cairn::http
