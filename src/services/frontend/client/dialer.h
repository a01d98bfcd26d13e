// Dialer: opens streams to endpoints, with the certificates that the options name. A command has
// one, which its clients share. While its loop runs, it keeps the options' client file current, and
// follows that file's endpoints if it began with them.
#pragma once

#include <memory>
#include <utility>

#include "src/base/status.h"
#include "src/cluster/membership/url.h"
#include "src/env/env.h"
#include "src/env/timer.h"
#include "src/services/frontend/client/options.h"

namespace cairn::client {

class Dialer {
 public:
  // Reads the certificates. InvalidArgument: the message names the flag and the file.
  static Result<std::unique_ptr<Dialer>> Create(const env::Env& env, Options options);

  const env::Env& env() const { return env_; }
  const Options& options() const { return options_; }

  // For a protocol of the caller's own. The options' `file` must outlive the result.
  Result<std::unique_ptr<env::Network>> NetworkFor(const char* protocol) const;
  // The caller cannot reach the cluster, so the client file is refreshed sooner.
  void NoteFailure() { RefreshIfDue(/*failing=*/true); }

  // The dialer must outlive its streams.
  std::unique_ptr<env::Stream> DialGrpc(const membership::Url& endpoint);
  std::unique_ptr<env::Stream> DialHttp(const membership::Url& endpoint);

 private:
  Dialer(const env::Env& env, Options options) : env_(env), options_(std::move(options)) {}

  void RefreshIfDue(bool failing);

  env::Env env_;
  Options options_;
  bool follows_file_ = false, refreshing_ = false;
  env::Timer refresh_{env_.executor};
  std::unique_ptr<env::Worker> refresher_;  // short commands need none
  // They offer different protocols in the TLS handshake.
  std::unique_ptr<env::Network> grpc_;
  std::unique_ptr<env::Network> http_;
};

}  // namespace cairn::client
