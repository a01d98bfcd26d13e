// Connection: what a client of a simulated cluster has to one member: gRPC with one token, and one
// unary call at a time. Replace it in a turn of its own, not from a callback.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/env/sim/process.h"
#include "src/net/http/client/client.h"

namespace cairn::sim {

class Connection final : public http::UnaryReceiver {
 public:
  using Answered = std::function<void(const Status&, std::string_view message)>;

  using Metadata = std::vector<std::pair<std::string, std::string>>;

  // An empty token: none. Each call also has the metadata `more`.
  Connection(env::sim::Process& process, size_t member, std::string token, Metadata more = {})
      : Connection(process, member, {ClientAddress(member)}, std::move(token), std::move(more)) {}
  Connection(env::sim::Process& process, size_t member, const env::Address& address,
             std::string token, Metadata more)
      : member_(member),
        token_(std::move(token)),
        client_(process.env(), process.env().network.Connect(address),
                {.authority = "member", .metadata = MetadataOf(token_, std::move(more))},
                [](const Status&) {}) {}

  static std::string ClientAddress(size_t member) { return "m" + std::to_string(member) + ":2379"; }

  size_t member() const { return member_; }
  // Whether it can still be used with this token.
  bool Serves(const std::string& token) const { return client_.open() && token == token_; }

  // `method` is for instance "KV/Put", or a whole path.
  void Call(const std::string& method, const std::string& message, env::Duration timeout,
            Answered answered) {
    answered_ = std::move(answered);
    const std::string path = method.starts_with('/') ? method : "/etcdserverpb." + method;
    client_.Unary(client_.AddMethod(path), message, this, 0, timeout);
  }
  http::ClientCallId OpenStream(const std::string& method, const std::string& message,
                                http::StreamReceiver* receiver) {
    const http::ClientCallId stream =
        client_.OpenStream(client_.AddMethod("/etcdserverpb." + method), receiver);
    Send(stream, message);
    return stream;
  }
  void Send(http::ClientCallId stream, const std::string& message) {
    client_.Send(stream, message);
  }

 private:
  static Metadata MetadataOf(const std::string& token, Metadata more) {
    if (!token.empty()) more.emplace_back("token", token);
    return more;
  }
  void OnReply(uint64_t, const Status& status, std::string_view message) override {
    std::exchange(answered_, nullptr)(status, message);
  }

  const size_t member_;
  const std::string token_;
  Answered answered_;
  http::GrpcClient client_;
};

}  // namespace cairn::sim
