// TLS as a network around another one. An address that begins with "tls:" gets it, every other one
// is passed on as it is:
//
//   tls:10.0.0.1:2379        https://10.0.0.1:2379
//   tls:unix:/run/cairn      unixs:///run/cairn
//
// A network without TLS refuses such an address, so secrets never leave in clear text by mistake.
//
// A listener hands over connections after their handshake. Their number is limited meanwhile, and
// so is their time. It logs each kind of failure, at most once in ten seconds. Health checks that
// connect and close again without a byte are no failure.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/env/env.h"
#include "src/net/tls/settings.h"

namespace cairn::tls {

inline constexpr std::string_view kPrefix = "tls:";

struct Limits {
  size_t handshakes = 1000;  // at a time, for each listener; the oldest one makes room
  env::Duration handshake_timeout = env::seconds(10);
  uint64_t bytes_per_key = uint64_t{64} << 30;  // TLS 1.3 renews its keys after this much
};

// The system's name service. Both functions run on a worker, and return nothing for what they do not
// know. Needed unless Settings::wrong_source is kAccept.
struct Resolver {
  std::vector<std::string> (*addresses_of)(const std::string& host) = nullptr;
  std::string (*name_of)(const std::string& address) = nullptr;
};

// Reads the certificates. InvalidArgument: the message names the flag and the file. Must outlive
// its streams and listeners, and `env` must outlive it.
Result<std::unique_ptr<env::Network>> Wrap(const env::Env& env, const Settings& settings,
                                           const Limits& limits = {},
                                           const Resolver& resolver = {});

// For a further loop of the same port. It shares the certificates of `first`, which Wrap has made.
std::unique_ptr<env::Network> WrapLike(const env::Network& first, const env::Env& env,
                                       const Limits& limits);

}  // namespace cairn::tls
