// Jobs: the calls of clients, from their arrival at a gateway to their end. The Context owns them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "src/services/etcd/state/range/pieces.h"
#include "src/services/etcd/state/range/range_memory.h"
#include "src/services/sharding/gateway/context.h"

namespace cairn::sharding {

// Bytes of an answer, with their place in the budget for answers.
class Gathered {
 public:
  explicit Gathered(const Context& context) : share_(context.budgets.answers) {}

  // An error: the answer is too large.
  Status Append(std::string_view bytes);
  // For a few bytes, which always fit.
  void AppendSmall(std::string_view bytes);
  // Moves all of `other` to the end.
  void Append(Gathered& other);
  etcd::Pieces& pieces() { return pieces_; }
  size_t bytes() const { return share_.bytes(); }

 private:
  etcd::Pieces pieces_;
  etcd::BudgetShare share_;
};

class Job : public Work {
 public:
  using Work::Work;

  // The result stays valid until the job ends, or for as long as the caller holds it.
  template <class T, class... Arguments>
  static std::shared_ptr<T> Make(Context& context, Arguments&&... arguments) {
    auto job = std::make_shared<T>(context, std::forward<Arguments>(arguments)...);
    static_cast<Job&>(*job).place_ = context.jobs.size();
    context.jobs.push_back(job);
    return job;
  }
  // The process stops. A call that could last for ever ends now, so that its client goes elsewhere.
  virtual void Stop() {}
  // Ends the job. The caller must hold it, as all callbacks do.
  void Over();
  bool over() const { return place_ == kOver; }

 private:
  static constexpr size_t kOver = SIZE_MAX;
  size_t place_ = kOver;  // in Context::jobs
};

// A unary call.
class CallJob : public Job {
 public:
  CallJob(Context& context, const http::CallInfo& info, std::string_view message,
          http::UnaryCall call);
  // Finds out who calls, unless that is not needed, and then runs Begin.
  void Start(const http::CallInfo& info, bool identify = true);

 protected:
  virtual void Begin() { Try(); }
  virtual void Try() = 0;

  // For a try that has had no effect. Runs Try again after a pause if that may help, or else fails.
  void TryAgain(const Status& why);
  // Whether the client still waits. If not, this ends the job.
  bool Wanted();
  // From now on the call's OnDrained runs OnRoom, and the job ends with the call.
  void FollowCall();
  // The time for tries begins anew with it, because waiting for a turn is no failure.
  virtual void OnRoom() {}
  // Like http::CallOutput's. After a no, OnRoom follows.
  bool HasRoom(size_t bytes);
  bool Reserve(size_t bytes);
  void Fail(const Status& why);
  void Reply(std::string answer, bool wrote);
  void Reply(std::unique_ptr<Gathered> answer, bool wrote);

  http::UnaryCall call() const { return call_; }
  const std::string& message() const { return message_; }
  const Identity& identity() const { return identity_; }
  env::Time deadline() const { return deadline_; }
  uint32_t tries() const { return tries_; }  // that have failed

 private:
  class Follower;

  void OnIdentity(const Result<Identity>& identity);

  http::UnaryCall call_;
  const env::Time client_deadline_;
  env::Time deadline_;
  const std::string message_;
  std::optional<etcd::BudgetShare> share_;  // none for small requests, which are most
  Identity identity_;
  uint32_t tries_ = 0;
  bool follows_ = false;
};

// A streaming call.
class StreamJob : public Job {
 public:
  StreamJob(Context& context, const http::CallInfo& info, http::StreamCall call)
      : Job(context), origin_(info), call_(call) {}

  // Makes the job, and the handler that passes the client's messages on to it.
  template <class T, class... Arguments>
  static std::unique_ptr<http::StreamHandler> Open(Context& context, const http::CallInfo& info,
                                                   http::StreamCall call, Arguments... arguments) {
    return HandlerOf(Make<T>(context, info, call, std::move(arguments)...));
  }
  static std::unique_ptr<http::StreamHandler> HandlerOf(const std::shared_ptr<StreamJob>& job);

  virtual void OnRequest(std::string_view message) = 0;
  virtual void OnHalfClose() {}
  virtual void OnDrained() {}
  void Stop() override;
  void End(const Status& why);

 protected:
  // Each request is checked like a call of its own. `done` may run within this call.
  void Identify(Identities::Done done);
  const etcd::CallOrigin& origin() const { return origin_; }
  http::StreamCall& call() { return call_; }
  const http::StreamCall& call() const { return call_; }

 private:
  const etcd::CallOrigin origin_;
  http::StreamCall call_;
};

// The error for a client when the time for tries is over, and `why` ended the last one.
Status GivenUp(const Status& why);

}  // namespace cairn::sharding
