// How a command reaches a cluster: etcdctl's connection flags and ETCDCTL_* variables.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/cluster/membership/url.h"
#include "src/env/time.h"

namespace cairn::frontend {
struct FlagGroup;
struct Invocation;
}  // namespace cairn::frontend

namespace cairn::client {

class LiveFile;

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
  std::string store = {};               // the named store that gRPC calls are for; no flag sets it
  std::string password_file = {};       // empty: `password` is not from a file
  std::shared_ptr<LiveFile> file = {};  // null: no client file counts
};

// For these verbs, or for all. --endpoints is the first.
frontend::FlagGroup ConnectionFlags(std::string_view verbs = "");

// Flags take precedence over variables. An endpoint without a scheme gets TLS if any flag for TLS is
// given. If a user has no password, this asks for it on the terminal. InvalidArgument: one line that
// says what to do.
Result<Options> ReadOptions(const frontend::Invocation& call);
// The first line of a file. It may be a pipe, so that a secret need not be on a disk.
Result<std::string> ReadPassword(const std::string& path);

}  // namespace cairn::client
