// Methods: registers the methods of the API with the server, and checks each call before its
// handler runs.
//
// After a start, this member has only the state of its last flush, and a follower is always slightly
// behind. It may then not know the caller's user or token, or not even that authentication is on. So
// calls wait until this member has caught up, if it has just started or cannot tell who calls. Without
// a leader to ask, what it knows decides, unless the call needs a leader anyway (AwaitsLeader).
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "src/base/status.h"
#include "src/env/executor.h"
#include "src/net/http/server.h"
#include "src/services/etcd/api/calls/callers.h"
#include "src/services/etcd/api/calls/held_request.h"
#include "src/services/etcd/api/this_member.h"
#include "src/services/frontend/call_audit.h"
#include "src/services/frontend/catch_up.h"
#include "src/services/frontend/etcd/errors.h"
#include "src/services/frontend/etcd/metadata.h"
#include "src/services/frontend/freshness.h"
#include "src/services/frontend/proposer.h"

namespace cairn::etcd {

class Methods {
 public:
  // What a method needs of this member. Its calls fail while that is missing.
  enum class Needs : uint8_t {
    kNothing,  // for diagnostic calls
    kWorking,  // it has not stopped, and knows a leader if the client requires one (`hasleader`)
    kReady,    // it is also not a learner; as in etcd, learners serve only ranges
    kLogin,    // like kReady, for calls that need no user
  };

  // Whether a request waits for a leader in any case, as a write does. If it has a token, and this
  // member believes that authentication is off, the request waits before its caller is identified.
  // Otherwise it would go on as nobody's, and be refused once the member has caught up.
  using AwaitsLeader = bool (*)(std::string_view message);
  static bool Always(std::string_view) { return true; }

  // `request_timeout`: for clients that set no shorter one. The references must outlive this
  // object.
  Methods(http::Routes& server, const env::Executor& executor, const ThisMember& member,
          const Callers& callers, const frontend::CatchUp& catch_up, frontend::Freshness& freshness,
          env::Duration request_timeout, std::shared_ptr<IndexBudget> budget,
          std::function<bool()> expects_leader, frontend::Proposer proposer)
      : server_(server),
        executor_(executor),
        member_(member),
        callers_(callers),
        catch_up_(catch_up),
        freshness_(freshness),
        request_timeout_(request_timeout),
        budget_(std::move(budget)),
        expects_leader_(std::move(expects_leader)),
        proposer_(std::move(proposer)) {}
  Methods(const Methods&) = delete;
  Methods& operator=(const Methods&) = delete;

  // Registers `handler` of `service`. Both this object and the service must outlive the server's
  // use of them.
  template <class Service>
  void HandleUnary(std::string_view path, Service* service,
                   void (Service::*handler)(const http::CallInfo&, std::string_view,
                                            http::UnaryCall),
                   Needs needs = Needs::kReady, AwaitsLeader awaits_leader = nullptr) {
    server_.HandleUnary(std::string(path), [this, service, handler, needs, awaits_leader](
                                               const http::CallInfo& info, std::string_view message,
                                               http::UnaryCall call) {
      if (Status status = Check(needs, info); !status.ok()) return call.Fail(status);
      if (RunsAtOnce(needs, info)) [[likely]]
        return (service->*handler)(info, message, std::move(call));
      http::CallInfo identified = info;
      if (Identify(&identified)) return (service->*handler)(identified, message, std::move(call));
      Hold(needs, awaits_leader, info, message, std::move(call),
           [service, handler](const http::CallInfo& later, std::string_view bytes,
                              http::UnaryCall held) {
             (service->*handler)(later, bytes, std::move(held));
           });
    });
  }
  // The same for a method whose calls all wait for a leader, such as a write.
  template <class Service, class Handler>
  void HandleWithLeader(std::string_view path, Service* service, Handler handler) {
    HandleUnary(path, service, handler, Needs::kReady, Always);
  }
  // The same for a streaming method. `open` returns what receives the client's messages. It runs at
  // once. StreamCaller tells who sends the messages.
  template <class Service>
  void HandleStream(std::string_view path, Service* service,
                    std::unique_ptr<http::StreamHandler> (Service::*open)(const http::CallInfo&,
                                                                          http::StreamCall),
                    Needs needs = Needs::kReady) {
    server_.HandleStream(std::string(path),
                         [this, service, open, needs](
                             const http::CallInfo& info,
                             http::StreamCall call) -> std::unique_ptr<http::StreamHandler> {
                           if (Status status = Check(needs, info); !status.ok()) {
                             call.Finish(status);
                             return nullptr;
                           }
                           return (service->*open)(info, std::move(call));
                         });
  }

  // Tells the audit log the rule of a call for operators. Returns its path, to register it with.
  const char* Declare(const frontend::CallSpec& call,
                      const google::protobuf::Message* request_type = nullptr) {
    declared_[call.path] = {&call, request_type};
    return call.path;
  }
  const frontend::DeclaredCalls& declared() const { return declared_; }

  const frontend::Proposer& proposer() const { return proposer_; }

  // The client's deadline or ours, whichever is earlier.
  env::Time Deadline(const http::CallInfo& info) const;

  // How long a range may wait until this member has caught up, and the error if it takes longer. Ok:
  // that of the wait.
  struct Timeout {
    env::Time deadline;
    Status refusal;
  };
  Timeout TimeoutOfRange(const http::CallInfo& info) const;

  // Whether this member has caught up since its start.
  bool caught_up() const { return catch_up_.done(); }
  // Calls `done` with Ok once this member has applied everything that was acknowledged before.
  void CatchUp(env::Time deadline, frontend::Freshness::Done done) const {
    freshness_.Await(deadline, /*serializable=*/false, std::move(done));
  }
  // The same for a call: runs `work` with the request's bytes and the call, or fails the call.
  template <class Work>
  void AfterCatchUp(const http::CallInfo& info, std::string_view message, http::UnaryCall call,
                    Work work) const {
    auto held = HeldRequest::Hold(budget_, message);
    if (held == nullptr) return call.Fail(TooMuchHeld());
    freshness_.AwaitWithOthers(Deadline(info), [held = std::move(held), work = std::move(work),
                                                call](const Status& status) mutable {
      if (call.cancelled()) return;
      if (!status.ok()) return call.Fail(ToEtcdError(status));
      work(held->bytes(), call);
    });
  }

 private:
  Status Check(Needs needs, const http::CallInfo& info) const;
  // Whether it does not matter who calls. Usually true, so it must be cheap.
  bool RunsAtOnce(Needs needs, const http::CallInfo& info) const {
    return (catch_up_.done() && !callers_.enabled() && !HasLoggedIn(info)) ||
           needs == Needs::kNothing || needs == Needs::kLogin;
  }
  // Then authentication may be on, and this member not know it yet. A header with another scheme
  // than "Bearer" is a proxy's, and must not cost each call a question to the leader.
  static bool HasLoggedIn(const http::CallInfo& info) {
    const std::string_view token = TokenOf(info);
    return !token.empty() && token.find(' ') == token.npos;
  }
  // Finds out who calls, and adds that to `info`. Returns false if this is not known, or not known
  // yet.
  bool Identify(http::CallInfo* info) const;
  struct HeldCall;
  // Runs the handler when this member has caught up.
  void Hold(Needs needs, AwaitsLeader awaits_leader, const http::CallInfo& info,
            std::string_view message, http::UnaryCall call, http::UnaryHandler handler) const;

  http::Routes& server_;
  const env::Executor& executor_;
  const ThisMember& member_;
  const Callers& callers_;
  const frontend::CatchUp& catch_up_;
  frontend::Freshness& freshness_;
  const env::Duration request_timeout_;
  // For requests that wait until this member has caught up.
  const std::shared_ptr<IndexBudget> budget_;
  const std::function<bool()> expects_leader_;  // as in Parts
  const frontend::Proposer proposer_;
  frontend::DeclaredCalls declared_;
};

}  // namespace cairn::etcd
