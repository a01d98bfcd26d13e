// The flags for ZooKeeper's protocol.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/cluster/membership/url.h"
#include "src/services/frontend/config/common.h"
#include "src/services/frontend/config/flags.h"
#include "src/services/zookeeper/admin/settings.h"
#include "src/services/zookeeper/api/options.h"

namespace cairn::config {

struct ZooKeeperConfig {
  std::vector<membership::Url> listen_urls;  // empty: this member does not speak the protocol
  std::vector<membership::Url> admin_urls;
  std::optional<std::string> advertise;  // as in zookeeper::HostedFrontEndOptions
  zookeeper::Options options;
  zookeeper::AdminSettings admin;
};

// In front of an address that serves clients with and without TLS.
inline constexpr std::string_view kSharedPortScheme = "tls+plain://";

// Accepts HOST, HOST:PORT and :PORT, alone or behind tcp://, zk://, zookeeper:// or http://. TLS is
// tls://, https:// or kSharedPortScheme. The port is 2181 unless given. InvalidArgument names the
// text.
Result<membership::Url> ParseZooKeeperUrl(std::string_view text);
// The address to listen on, for one of the URLs in ZooKeeperConfig.
env::Address ZooKeeperAddress(const membership::Url& url);

// In flag_table.cc.
FlagSet ZooKeeperFlags();

// Adds to the warnings of `member`. InvalidArgument has one line that says what to do.
Result<ZooKeeperConfig> ReadZooKeeper(const FlagValues& values, TextOfFile read, Common* member);

// Part of the above: adds the users of --zookeeper-jaas-file, if it is given. In jaas.cc.
Status ReadSaslUsers(const FlagValues& values, TextOfFile read, ZooKeeperConfig* config);

}  // namespace cairn::config
