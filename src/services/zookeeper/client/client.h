// Client: a session with ZooKeeper or with Cairn. It behaves like ZooKeeper's own clients:
//
//   - Calls are pipelined, and their replies come in the same order.
//   - It pings after a third of the timeout, and leaves a server that is silent for two thirds.
//   - It goes on with its session on the next server, and sets its watches again there.
//   - It never repeats a call. Those of a lost connection end with kConnectionLoss.
//
// When a session has ended, it opens a new one. Use it on the executor's thread. Callbacks may call
// Send, but must not destroy the client. No callback runs after its destruction.
#pragma once

#include <absl/functional/any_invocable.h>

#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "src/base/retry.h"
#include "src/base/rotation.h"
#include "src/env/env.h"
#include "src/env/timer.h"
#include "src/services/zookeeper/client/calls.h"
#include "src/services/zookeeper/client/watch_set.h"

namespace cairn::zookeeper {

class Client final : private env::StreamHandler {
 public:
  enum class State : uint8_t { kConnected, kDisconnected, kExpired };

  struct Options {
    std::vector<env::Address> servers{};  // tried in turn; at least one
    env::Duration session_timeout = env::seconds(30);
    env::Duration retry_pause = env::milliseconds(100);  // after a server has not taken the session
    std::vector<std::string> digests{};                  // each "user:password"
    size_t max_reply_bytes = 1 << 30;                    // lists of children can be long
    std::function<void(State)> on_state = [](State) {};
    std::function<void(EventType, const std::string& path)> on_event = [](EventType,
                                                                          const std::string&) {};
  };

  struct Reply {
    Error error = Error::kOk;
    int64_t zxid = 0;
    std::string_view body{};  // valid during the callback

    bool ok() const { return error == Error::kOk; }
    // Not the server's verdict on the call. With kConnectionLoss, the call may still take effect.
    bool lost() const {
      return error == Error::kConnectionLoss || error == Error::kSessionExpired ||
             error == Error::kSessionMoved;
    }
  };
  using Done = absl::AnyInvocable<void(const Reply&)>;

  // Starts to connect.
  Client(const env::Env& env, Options options);
  // Closes the connection. The session lasts until its timeout, unless Op::kCloseSession was sent.

  // `done` never runs inside this call. Without a connection, the call waits for the next one. The
  // caller limits how many calls are in flight.
  void Send(const Call& call, Done done);
  // Leaves this server for the next one. Not for callbacks.
  void Move() { Drop("the client has moved"); }

  bool connected() const { return connected_; }
  int64_t session() const { return session_; }
  int64_t last_zxid() const { return last_zxid_; }
  // Why the connections have ended since the last reply, with the servers' addresses.
  std::string trouble() const { return trouble_.Text(); }

 private:
  struct Pending {
    int32_t xid;
    Done done;
    std::unique_ptr<Call> watching;  // the call, if it asks for a watch
  };

  void OnConnected() override;
  void OnData(std::string_view bytes) override;
  void OnWritable() override { Flush(); }
  void OnClosed(const Status& why) override;

  void Dial();
  void Drop(const std::string& why, StatusCode code = StatusCode::kUnavailable);
  // For a server that is there, but will not do.
  void Reject(const std::string& why) { Drop(why, StatusCode::kFailedPrecondition); }
  void FailPending(Error error);
  void OnHandshake(JuteReader reader);
  void OnReply(JuteReader reader);
  void Flush();
  void Tick();
  void TickAt(env::Time at);
  env::Time GiveUpAt() const;

  env::Env env_;
  const Options options_;

  int64_t session_ = 0;
  std::string password_ = std::string(kPasswordBytes, '\0');
  env::Duration timeout_;
  int64_t last_zxid_ = 0;
  int32_t last_xid_ = 0;
  WatchSet watches_;
  std::deque<Pending> pending_;
  std::string waiting_;  // the frames of calls that wait for a connection

  Rotation<env::Address> servers_{options_.servers};
  std::unique_ptr<env::Stream> stream_;
  bool connected_ = false;  // the server has taken the session
  std::string input_, output_;
  env::Time heard_, sent_;
  EndpointErrors trouble_;
  env::Timer timer_{env_.executor};
  env::TurnTask flush_;
};

}  // namespace cairn::zookeeper
