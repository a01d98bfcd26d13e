// Login: the user of a load. It logs in once, and all connections send the same token with each
// call.
//
// A token can become invalid, for example when its user gets another password. Then the first
// connection that notices asks for a new one. Like in etcd's clients, the refused calls are made
// again.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "bench/load/options.h"
#include "src/base/lifetime.h"
#include "src/env/env.h"
#include "src/net/http/client/client.h"

namespace cairn::load {

inline constexpr char kAuthenticate[] = "/etcdserverpb.Auth/Authenticate";

// A client for connection `number`, which chooses store and endpoint. Each further `attempt` goes to the next endpoint. It sends `token` with each call, unless that is empty.
std::unique_ptr<http::GrpcClient> Connect(const env::Env& env, const Options& options,
                                          size_t number, size_t attempt, const std::string& token,
                                          http::GrpcClient::ClosedHandler on_closed);

class Login final : private http::UnaryReceiver {
 public:
  // Runs with Ok when there is a token, and also without a user. An error means that no token can
  // be had.
  using Done = std::function<void(const Status&)>;

  // `options` must outlive this object.
  Login(const env::Env& env, const Options& options);
  ~Login() override;

  // `done` may run during this call, and runs again after each Renew.
  void Start(Done done);
  // Gets another token instead of number `number`. Does nothing if that has been done or is under
  // way.
  void Renew(uint64_t number);

  const std::string& token() const { return token_; }
  // Rises with each new token.
  uint64_t number() const { return number_; }
  // Whether the call has failed because its token is no longer valid.
  bool IsStale(const Status& status) const;
  // The request that logs in.
  std::string_view request() const { return request_; }

 private:
  void Try();
  void OnReply(uint64_t tag, const Status& status, std::string_view message) override;

  env::Env env_;
  const Options& options_;
  std::string request_;
  Done done_;
  std::unique_ptr<http::GrpcClient> client_;
  bool busy_ = false;
  size_t tries_ = 0;
  env::Time since_;  // when the login began that is under way
  std::string token_;
  uint64_t number_ = 0;
  Lifetime lifetime_;
};

}  // namespace cairn::load
