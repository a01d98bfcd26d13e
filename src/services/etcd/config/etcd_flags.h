// The flags of etcd's service.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/cluster/membership/url.h"
#include "src/services/etcd/api/limits.h"
#include "src/services/frontend/config/common.h"
#include "src/services/frontend/config/flags.h"
#include "src/store/auth/login/login_options.h"

namespace cairn::config {

struct StoreUrl {
  std::string store;
  membership::Url url;
};

struct EtcdConfig {
  std::vector<StoreUrl> listen_stores;
  std::string store_domain;  // in lower case; may be empty
  etcd::Limits limits;       // without those that follow from the memory
  auth::LoginOptions login;
  bool json_gateway = true;
};

// In flag_table.cc.
FlagSet EtcdFlags();

// Adds to the warnings of `member`. InvalidArgument has one line that says what to do.
Result<EtcdConfig> ReadEtcd(const FlagValues& values, Common* member);

// Where this member listens for a store that has this port: at the hosts of its client port, and only
// with TLS if any of them has that. Empty: --listen-store gives the store other addresses here.
Result<std::vector<membership::Url>> ListenUrlsOf(const EtcdConfig& config, const Common& member,
                                                  const std::string& store, uint16_t port);
// The URLs at which clients reach a named store through this member, by port or by host name.
// `open_port` is 0 unless the store has a port, and this member has opened it.
std::vector<std::string> ClientUrlsOf(const EtcdConfig& config, const Common& member,
                                      const std::string& store, uint16_t open_port);

}  // namespace cairn::config
