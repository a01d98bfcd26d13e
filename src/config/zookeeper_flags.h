// The flags for ZooKeeper's protocol.
#pragma once

#include <absl/functional/function_ref.h>

#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/config/flags.h"
#include "src/membership/url.h"
#include "src/zookeeper/admin/settings.h"
#include "src/zookeeper/api/options.h"

namespace cairn::config {

struct Config;

struct ZooKeeperConfig {
  std::vector<membership::Url> listen_urls;  // empty: this member does not speak the protocol
  std::vector<membership::Url> admin_urls;
  std::string advertise;  // "host:port"; empty: where it listens
  zookeeper::Options options;
  zookeeper::AdminSettings admin;
};

// Accepts HOST, HOST:PORT and :PORT, alone or behind tcp://, zk://, zookeeper:// or http://. TLS is
// tls:// or https://. The port is 2181 unless given. InvalidArgument names the text.
Result<membership::Url> ParseZooKeeperUrl(std::string_view text);

// Fills in Config::zookeeper. The folders and the settings for TLS must be there already.
// InvalidArgument with one line that says what to do.
Status ReadZooKeeper(const FlagValues& values, Config* config);

using TextOfFile = absl::FunctionRef<Result<std::string>(const std::string& path)>;

// Adds the users of --zookeeper-jaas-file, if it is given. Errors as above. In jaas.cc.
Status ReadSaslUsers(const FlagValues& values, TextOfFile read, ZooKeeperConfig* config);

}  // namespace cairn::config
