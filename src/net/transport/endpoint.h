// Endpoint: one kind of call between members, with the types of its request and its answer.
// docs/reference/formats/wire.md#notices has the bytes.
//
// A request is sent once, so its handler runs at most once. An endpoint belongs to one loop, and its
// owner passes it the frames of its method there.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "src/base/check.h"
#include "src/base/fields.h"
#include "src/base/lifetime.h"
#include "src/env/timer.h"
#include "src/net/transport/transport.h"

namespace cairn::transport {

// Each type is a protobuf message, or declares its Fields. A handler's errors are part of `Answer`.
template <class Request, class Answer>
struct Method {
  uint8_t request_kind, answer_kind;
  Channel channel;
};

template <class Request, class Answer>
class Endpoint {
 public:
  using Done = absl::AnyInvocable<void(Result<Answer>)>;
  // Does nothing once the endpoint is gone.
  using Reply = std::function<void(const Answer&)>;
  using Handler = absl::AnyInvocable<void(Request, Reply)>;

  // The references must outlive it. Without a handler, it only makes calls.
  Endpoint(env::Executor& executor, Sender& sender, Method<Request, Answer> method,
           Handler handler = nullptr)
      : executor_(executor), sender_(sender), method_(method), handler_(std::move(handler)) {}

  // `done` runs once, but neither inside this call nor after the endpoint is gone. If the request has
  // left this member, an error has an unknown outcome.
  void Call(NodeId to, const Request& request, env::Time deadline, Done done) {
    const uint64_t tag = ++last_tag_;
    const bool sent = Send(to, method_.request_kind, tag, request);
    Pending& call = calls_.try_emplace(tag, executor_, to, std::move(done)).first->second;
    call.timeout.At(sent ? deadline : executor_.Now(), [this, tag, sent] {
      const Status silent(StatusCode::kUnavailable, "it does not answer");
      Finish(tag, sent ? Status::OutcomeUnknown(silent) : silent);
    });
  }
  // For a request that needs no answer. It may be lost.
  void Tell(NodeId to, const Request& request) { Send(to, method_.request_kind, 0, request); }

  // Drops malformed requests, and answers that nobody waits for.
  void OnFrame(NodeId from, uint8_t kind, std::string_view payload) {
    WireReader reader(payload);
    const uint64_t tag = reader.U64();
    if (!reader.ok()) return;
    if (kind == method_.answer_kind) return OnAnswer(from, tag, reader.rest());
    Request request;
    if (!handler_ || !Parse(reader.rest(), request)) return;
    handler_(std::move(request), lifetime_.Guard([this, from, tag](const Answer& answer) {
      Send(from, method_.answer_kind, tag, answer);
    }));
  }

 private:
  struct Pending {
    Pending(env::Executor& executor, NodeId to, Done then)
        : callee(to), done(std::move(then)), timeout(executor) {}

    NodeId callee;
    Done done;
    env::Timer timeout;
  };

  static bool Parse(std::string_view bytes, auto& message) {
    if constexpr (requires { message.ByteSizeLong(); }) {
      return message.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
    } else {
      return codec::Decode(bytes, message);
    }
  }

  bool Send(NodeId to, uint8_t kind, uint64_t tag, const auto& message) {
    Frame frame{kind, codec::Encode(codec::Fixed(tag)), {}};
    if constexpr (requires { message.ByteSizeLong(); }) {
      CHECK(message.AppendToString(&frame.head), "a message is below 2 GiB");
    } else {
      codec::Append(&frame.head, message);
    }
    return sender_.Send(to, method_.channel, std::move(frame));
  }

  void OnAnswer(NodeId from, uint64_t tag, std::string_view bytes) {
    const auto call = calls_.find(tag);
    if (call == calls_.end() || call->second.callee != from) return;
    Answer answer;
    if (Parse(bytes, answer)) return Finish(tag, std::move(answer));
    Finish(tag, Status::OutcomeUnknown(StatusCode::kInternal, "its answer is malformed"));
  }

  void Finish(uint64_t tag, Result<Answer> result) {
    Done done = std::move(calls_.extract(tag).mapped().done);
    done(std::move(result));
  }

  env::Executor& executor_;
  Sender& sender_;
  const Method<Request, Answer> method_;
  Handler handler_;
  // Begins at random, because answers from before a restart may still arrive. It never becomes 0.
  uint64_t last_tag_ = executor_.random().Next() / 2;
  std::map<uint64_t, Pending> calls_;
  Lifetime lifetime_;
};

}  // namespace cairn::transport
