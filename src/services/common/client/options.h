// How a command reaches a cluster: etcdctl's connection flags and ETCDCTL_* variables.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/cluster/membership/url.h"
#include "src/env/time.h"

namespace cairn::client {

struct Options {
  std::vector<membership::Url> endpoints;
  std::string ca_file;  // empty: the system's authorities
  std::string cert_file;
  std::string key_file;
  bool verify_server = true;
  std::string user;  // empty: no login
  std::string password;
  env::Duration dial_timeout = env::seconds(2);
  env::Duration command_timeout = env::seconds(5);
  std::string store = {};  // the named store that gRPC calls are for; no flag sets it
};

// The lines of a command's help for all flags but --endpoints.
extern const std::string_view kOptionsHelp;

// Reads the connection flags among `arguments`, and appends all other arguments to `rest`.
// `environment` has "NAME=value"; flags take precedence. An endpoint without a scheme gets TLS if
// any flag for TLS is given. If a user has no password, this asks for it on the terminal.
// InvalidArgument: one line that says what to do.
Result<Options> ReadOptions(std::span<const std::string> arguments,
                            std::span<const std::string> environment,
                            std::vector<std::string>* rest);

}  // namespace cairn::client
