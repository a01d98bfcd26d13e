// InnerCall: a unary call that one service makes to another one in this process, on behalf of a
// client's call. The other service checks it as if the client had made it.
#pragma once

#include <absl/functional/any_invocable.h>

#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "src/base/check.h"
#include "src/base/status.h"
#include "src/env/executor.h"
#include "src/net/http/server.h"
#include "src/services/etcd/api/calls/call_origin.h"
#include "src/services/etcd/api/calls/callers.h"
#include "src/services/etcd/api/calls/message.h"

namespace cairn::etcd {

// The answer to an inner call, as a message.
template <class Message>
Message ParsedAnswer(std::string_view bytes) {
  Message message;
  CHECK(Parse(bytes, &message), "our own answers are well-formed");
  return message;
}

// What inner calls need. These must outlive them.
struct InnerCalls {
  env::Executor& executor;
  http::Routes& server;
  const Callers& callers;
};

class InnerCall final : private http::LocalReceiver {
 public:
  using Done = absl::AnyInvocable<void(Result<std::string> answer)>;

  // Destroying this object cancels the call.
  InnerCall(env::Executor& executor, http::Routes& server)
      : server_(server), turn_(executor, [this] { Finish(); }) {}
  explicit InnerCall(InnerCalls calls) : InnerCall(calls.executor, calls.server) {}

  // Starts a call; the one before must have ended. `done` runs at the end of a turn, never within
  // Start. It may start the next call, or destroy this object.
  void Start(const CallOrigin& origin, std::string_view path, std::string_view message, Done done);

 private:
  size_t OnMessage(std::string message) override {
    answer_ = std::move(message);
    return 0;
  }
  void OnBegin(uint64_t) override {}
  size_t OnPiece(std::string piece) override {
    answer_ += piece;
    return 0;
  }
  size_t unsent_bytes() const override { return 0; }
  void OnDone(const Status& status) override {
    status_ = status;
    turn_.Request();
  }
  void Finish();

  http::Routes& server_;
  std::unique_ptr<http::LocalCall> call_;
  Done done_;
  std::string answer_;
  Status status_;
  env::TurnTask turn_;
};

// Answers a client's call with what `convert` makes of the answer to one inner call.
using Convert = absl::AnyInvocable<Result<std::string>(const std::string& answer)>;
void Relay(InnerCalls calls, const http::CallInfo& info, std::string_view path,
           std::string_view message, http::UnaryCall call, Convert convert);

}  // namespace cairn::etcd
