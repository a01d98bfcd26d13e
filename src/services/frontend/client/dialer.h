// Dialer: opens streams to endpoints, with the certificates that the options name. A command has
// one, which its clients share.
#pragma once

#include <memory>
#include <utility>

#include "src/base/status.h"
#include "src/cluster/membership/url.h"
#include "src/env/env.h"
#include "src/services/frontend/client/options.h"

namespace cairn::client {

class Dialer {
 public:
  // Reads the certificates. InvalidArgument: the message names the flag and the file.
  static Result<std::unique_ptr<Dialer>> Create(const env::Env& env, Options options);

  const env::Env& env() const { return env_; }
  const Options& options() const { return options_; }

  // The dialer must outlive its streams.
  std::unique_ptr<env::Stream> DialGrpc(const membership::Url& endpoint);
  std::unique_ptr<env::Stream> DialHttp(const membership::Url& endpoint);

 private:
  Dialer(const env::Env& env, Options options) : env_(env), options_(std::move(options)) {}

  env::Env env_;
  const Options options_;
  // They offer different protocols in the TLS handshake.
  std::unique_ptr<env::Network> grpc_;
  std::unique_ptr<env::Network> http_;
};

}  // namespace cairn::client
