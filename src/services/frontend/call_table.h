// CallTable: the handlers of a member's calls for operators (call.h). The default store serves them
// to clients, and checks their permission first. Each loop has a table for the services that live
// there. That of the default store's loop includes the others.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "src/env/loops.h"
#include "src/env/routine.h"
#include "src/services/frontend/call.h"
#include "src/store/auth/directory.h"

namespace google::protobuf {
class Message;
}

namespace cairn::frontend {

// A permitted call that waits for its answer. Any copy may give that, once.
struct OpenCall {
  using Send = std::function<void(Result<std::string>)>;

  void Fail(const Status& why) const { send(why); }

  env::Time deadline;
  // For an answer that is serialized already. The declaration's Describe does not see it.
  Send send;
  std::string peer = {};     // its address, with the port
  auth::Caller caller = {};  // nobody while users are off, and for Permission::kAnybody
  bool root = false;         // the caller has that role, or needs none
  bool internal = false;     // this member calls, so the audit log gets no line by itself
  std::function<bool()> cancelled = [] { return false; };     // only on the default store's loop
  std::function<void(audit::Details)> add_details = nullptr;  // null without an audit log
};

template <class RequestType, class AnswerType>
struct TypedCall : OpenCall {
  void Answer(const AnswerType& answer) const {
    Audit(&answer);
    send(frontend::Serialize(answer));
  }
  void Answer(const Result<AnswerType>& answer) const {
    answer.ok() ? Answer(*answer) : Fail(answer.status());
  }
  void Audit(const AnswerType* answer) const {
    if (declared->describe != nullptr && add_details)
      add_details(declared->describe(request, answer));
  }

  const Call<RequestType, AnswerType>* declared;
  RequestType request;
};

// What the handler of this declaration gets.
template <const auto& kCall>
using Incoming = TypedCall<typename std::remove_cvref_t<decltype(kCall)>::Request,
                           typename std::remove_cvref_t<decltype(kCall)>::Answer>;

// A declaration with its handler. `request` is valid until `run` returns.
struct ServedCall {
  const CallSpec* spec;
  std::function<void(std::string_view request, OpenCall call)> run;
  const google::protobuf::Message* request_type = nullptr;  // for the audit log
};

// `handler` takes a TypedCall. It returns a Result with the answer, or nothing if it answers itself.
template <class Request, class Answer, class Handler>
ServedCall Bind(const Call<Request, Answer>& declared, Handler handler) {
  const auto run = [at = &declared, handler = std::move(handler)](std::string_view bytes,
                                                                  OpenCall open) {
    TypedCall<Request, Answer> call{std::move(open), at, Request()};
    if (!frontend::Deserialize(bytes, &call.request)) return call.Fail(MalformedCall());
    call.Audit(nullptr);  // its client may leave before the answer
    if constexpr (std::is_void_v<decltype(handler(call))>) {
      handler(call);
    } else {
      call.Answer(handler(call));
    }
  };
  ServedCall served{&declared, run};
  if constexpr (requires { Request::descriptor(); })
    served.request_type = &Request::default_instance();
  return served;
}

// Destroy it before the services, because it owns the coroutines of their handlers.
class CallTable {
 public:
  // `serves`: whether this member may make calls itself now.
  CallTable(env::Executor& executor, std::function<bool()> serves)
      : executor_(executor), serves_(std::move(serves)) {}
  // For another loop. `first` is the table of the default store's loop.
  CallTable(env::Executor& executor, const CallTable* first) : executor_(executor), first_(first) {}

  // Services add their calls when they start. They may wrap the result's `run`.
  ServedCall& Add(const ServedCall& call) {
    const auto [at, added] = all_.try_emplace(call.spec->path, call);
    CHECK(added, "two services serve one call");
    return at->second;
  }
  // As for Bind. The handler may also be a coroutine with that Result, which its argument outlives.
  template <class Request, class Answer, class Handler>
  ServedCall& Add(const Call<Request, Answer>& declared, Handler handler) {
    using Typed = TypedCall<Request, Answer>;
    if constexpr (std::is_same_v<std::invoke_result_t<Handler, const Typed&>,
                                 env::Routine<Result<Answer>>>) {
      return Add(Bind(declared, [this, handler = std::move(handler)](const Typed& call) {
        running_.Start(++last_call_, Await(handler, call));
      }));
    } else {
      return Add(Bind(declared, std::move(handler)));
    }
  }
  template <class Request, class Answer, class Object, class Method>
  ServedCall& Add(const Call<Request, Answer>& declared, Object* object, Method method) {
    return Add(declared, [object, method](const TypedCall<Request, Answer>& call) {
      return (object->*method)(call);
    });
  }
  // Adds the calls of another loop's table, which is complete. Their handlers run on that loop.
  void Include(const CallTable& other) {
    for (const auto& each : other.all_) {
      const ServedCall& served = each.second;
      const auto pass_on = [this, &other, &served](std::string_view request, OpenCall call) {
        call.send = FromAnyLoop(std::move(call.send));
        if (call.add_details) call.add_details = FromAnyLoop(std::move(call.add_details));
        call.cancelled = [] { return false; };
        other.executor_.Post([&served, bytes = std::string(request), open = std::move(call)] {
          served.run(bytes, open);
        });
      };
      Add({served.spec, pass_on, served.request_type});
    }
  }
  const std::map<std::string_view, ServedCall>& all() const { return all_; }

  // Makes a call as this member, which needs no login. A store that closes may drop it unanswered.
  void Invoke(std::string_view path, std::string_view request, env::Time deadline,
              OpenCall::Send answer) const {
    if (first_ != nullptr) {
      auto invoke = [first = first_, name = std::string(path), bytes = std::string(request),
                     deadline](OpenCall::Send back) {
        first->Invoke(name, bytes, deadline, std::move(back));
      };
      return env::Ask<Result<std::string>>(executor_, first_->executor_, std::move(invoke),
                                           std::move(answer));
    }
    const auto found = all_.find(path);
    if (found == all_.end() || !serves_()) return answer(NotServing());
    found->second.run(
        request, {.deadline = deadline, .send = std::move(answer), .root = true, .internal = true});
  }
  // The same with types. If no answer has come shortly after the deadline, it gives `late`.
  template <class Request, class Answer>
  env::Future<Result<Answer>> Ask(const Call<Request, Answer>& call,
                                  const std::type_identity_t<Request>& request, env::Time deadline,
                                  const Status& late = NotServing()) const {
    env::Future<Result<Answer>> answer;
    const auto done = [set = answer.Setter()](const Result<std::string>& bytes) {
      set(ParseAnswer<Answer>(bytes));
    };
    executor_.Schedule(deadline + env::seconds(1), [done, late] { done(late); });
    Invoke(call.path, frontend::Serialize(request), deadline, done);
    return answer;
  }

 private:
  static Status NotServing() { return {StatusCode::kUnavailable, "this member does not serve"}; }

  template <class Value>
  std::function<void(Value)> FromAnyLoop(std::function<void(Value)> callback) const {
    return [&home = executor_, run = std::move(callback)](Value value) {
      home.Post([run, own = std::move(value)]() mutable { run(std::move(own)); });
    };
  }

  template <class Handler, class Request, class Answer>
  static env::Routine<> Await(Handler handler, TypedCall<Request, Answer> call) {
    const env::Routine<Result<Answer>> work = handler(call);
    const Result<Answer> answer = co_await work;
    call.Answer(answer);
  }

  env::Executor& executor_;
  const std::function<bool()> serves_;
  const CallTable* const first_ = nullptr;
  std::map<std::string_view, ServedCall> all_;
  uint64_t last_call_ = 0;
  env::RoutineSet<uint64_t> running_;
};

}  // namespace cairn::frontend
