// GrpcClient: makes many concurrent gRPC calls on one HTTP/2 connection, at very little cost per
// call. A request consists of its header block, its message and two frame headers. The header block
// is only a few bytes once the peer's HPACK table has the fields. All requests go into one buffer,
// which is written once at the end of the turn.
//
// The client does not reconnect. When the connection is lost, every call ends with kUnavailable and
// `on_closed` runs. The owner then creates a new client. It speaks HTTP/2 (RFC 9113 and 7541) with
// prior knowledge.
//
// All calls and callbacks run on the executor's thread. A callback may make new calls, but must not
// destroy the client.
#pragma once

#include <absl/container/btree_map.h>
#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/base/lifetime.h"
#include "src/base/status.h"
#include "src/env/env.h"
#include "src/net/http/client/client_frames.h"
#include "src/net/http/client/client_hpack.h"
#include "src/net/http/timing_wheel.h"

namespace cairn::http {

struct ClientOptions {
  std::string authority;  // the peer's address if empty; "localhost" for a unix socket
  std::string user_agent = "cairn-grpc/0.1";
  // Sent with every call, e.g. {"token", "..."}. Names must be in lower case.
  std::vector<std::pair<std::string, std::string>> metadata;
  size_t max_message_bytes = 256 << 20;  // of an answer
};

// A method of one client. `index` has no meaning for the caller.
struct ClientMethod {
  uint32_t index = 0;
};

// A call in progress. 0 means no call. A client never reuses a value.
struct ClientCallId {
  uint64_t value = 0;
  friend bool operator==(const ClientCallId&, const ClientCallId&) = default;
};

// Receives the answers to unary calls. One object can serve any number of calls; `tag` tells them
// apart.
class UnaryReceiver {
 public:
  virtual ~UnaryReceiver() = default;
  // `message` is only valid during the call. It is empty unless `status` is ok.
  virtual void OnReply(uint64_t tag, const Status& status, std::string_view message) = 0;
};

class StreamReceiver {
 public:
  virtual ~StreamReceiver() = default;
  virtual void OnMessage(std::string_view message) = 0;
  // The last event. It comes exactly once, unless the owner has cancelled the call.
  virtual void OnDone(const Status& status) = 0;
};

class GrpcClient final : private env::StreamHandler, private h2::FrameReader::Listener {
 public:
  using ClosedHandler = absl::AnyInvocable<void(const Status& why)>;

  // `stream` is either being opened (Network::Connect) or, with `connected`, already open. Calls
  // may be made immediately.
  GrpcClient(const env::Env& env, std::unique_ptr<env::Stream> stream, ClientOptions options,
             ClosedHandler on_closed, bool connected = false);
  // Calls in progress are dropped, and their receivers get no more events.
  ~GrpcClient() override;

  ClientMethod AddMethod(std::string path);

  // Copies `message`. `receiver` must outlive the call or the client. A timeout is also sent to the
  // server. After it, the call ends with kDeadlineExceeded even if the server does not answer.
  ClientCallId Unary(ClientMethod method, std::string_view message, UnaryReceiver* receiver,
                     uint64_t tag, env::Duration timeout = env::Duration(0));

  ClientCallId OpenStream(ClientMethod method, StreamReceiver* receiver);
  // Returns how many bytes of the call are unsent because of flow control. It never refuses a
  // message.
  size_t Send(ClientCallId id, std::string_view message);
  void HalfClose(ClientCallId id);
  // Resets the stream. The receiver gets no more events.
  void Cancel(ClientCallId id);

  // False once the connection is lost or the server accepts no more calls.
  bool open() const { return !closed() && !goaway_; }
  size_t in_flight() const { return calls_.size() - free_calls_.size(); }
  // Rises whenever bytes arrive, or the peer makes room for ours. A slow peer is not a silent one.
  uint64_t signs_of_life() const { return signs_of_life_; }

 private:
  static constexpr uint32_t kNoCall = UINT32_MAX;

  struct CallTimer final : TimingWheel::Timer {
    void OnTimer() override { client->OnCallTimeout(call); }
    GrpcClient* client = nullptr;
    uint32_t call = 0;
  };

  struct Call {
    uint32_t stream = 0;  // 0: waits to be started, or free
    uint32_t generation = 1;
    UnaryReceiver* unary = nullptr;
    StreamReceiver* streaming = nullptr;
    uint64_t tag = 0;
    ClientMethod method;
    env::Duration timeout{0};
    int64_t send_window = 0;
    size_t received = 0;  // not yet credited
    bool ended = false;   // END_STREAM is sent, or follows `unsent`
    bool headers_seen = false;
    bool live = false;
    bool blocked = false;  // is in blocked_
    std::string unsent;    // with gRPC prefixes; waits for flow control or for the call to start
    size_t unsent_begin = 0;
    std::string in;  // incomplete messages
    std::unique_ptr<CallTimer> timer;
  };

  bool closed() const { return stream_ == nullptr; }
  void OnConnected() override { writer_.WriteTo(stream_.get()); }
  void OnData(std::string_view bytes) override;
  void OnWritable() override;
  void OnClosed(const Status& why) override;

  uint32_t NewCall(ClientMethod method, env::Duration timeout);
  void FreeCall(uint32_t index);
  ClientCallId IdOf(uint32_t index) const {
    return {uint64_t{calls_[index].generation} << 32 | index};
  }
  // Null if the call is over.
  Call* Find(ClientCallId id);
  bool BelowStreamLimit() const;
  void LaunchOrWait(uint32_t index, std::string_view message);
  void StartCall(uint32_t index, std::string_view message);
  void FailRefused();
  void StartWaiting();
  void SendData(Call& call);
  void SendBlocked();

  h2::Error OnDataFrame(uint32_t stream, std::string_view data, size_t counted,
                        bool end_stream) override;
  h2::Error OnHeaderBlock(uint32_t stream, std::string_view block, bool end_stream) override;
  h2::Error OnReset(uint32_t stream, uint32_t error) override;
  void OnSetting(h2::Setting setting, uint32_t value) override;
  h2::Error OnEndOfSettings(bool ack) override;
  h2::Error OnPing(std::string_view payload, bool ack) override;
  void OnGoaway(uint32_t last_stream, uint32_t error, std::string_view text) override;
  h2::Error OnWindowUpdate(uint32_t stream, uint32_t bytes) override;
  // Passes on the complete messages at the start of `data` and keeps the rest.
  void DeliverMessages(uint32_t index, std::string_view data);
  // False if the message is invalid and the call was therefore ended.
  bool CheckMessage(uint32_t index, std::string_view in);
  uint32_t CallOf(uint32_t stream);
  void EndCall(uint32_t index, const Status& status);
  void FinishCall(uint32_t index, const ResponseHeaders& headers);
  void OnCallTimeout(uint32_t index);
  void Fail(const Status& why);

  env::Env env_;
  ClientOptions options_;
  ClosedHandler on_closed_;
  std::unique_ptr<env::Stream> stream_;  // null once the connection is lost
  bool goaway_ = false;
  uint64_t signs_of_life_ = 0;

  RequestHeaderEncoder encoder_;
  ResponseHeaderDecoder decoder_;
  ClientFrameWriter writer_;
  h2::FrameReader reader_{*this, /*max_continuations=*/16};

  std::vector<Call> calls_;
  std::vector<uint32_t> free_calls_;
  // Not a hash map: Debian's archive of that code does not link into a shared library.
  absl::btree_map<uint32_t, uint32_t> by_stream_;
  uint32_t last_stream_ = 0;  // the last stream that was looked up, and its call
  uint32_t last_call_ = kNoCall;
  std::deque<ClientCallId> waiting_;  // calls beyond the peer's limit of concurrent streams
  std::deque<ClientCallId> blocked_;  // calls whose unsent bytes wait for a window
  // Started after the connection was lost; they fail in the next turn.
  std::vector<ClientCallId> refused_;
  uint32_t next_stream_ = 1;

  std::optional<uint32_t> max_streams_;  // unknown until the peer's SETTINGS arrive
  int64_t initial_window_ = h2::kDefaultWindow;
  int64_t connection_window_ = h2::kDefaultWindow;
  size_t max_frame_ = h2::kMaxFrame;
  size_t received_ = 0;  // on the connection, not yet credited

  TimingWheel timers_;
  Lifetime lifetime_;
};

}  // namespace cairn::http
