// Common: the checked settings of a member that its services may read too.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/cluster/membership/url.h"
#include "src/cluster/version/version.h"
#include "src/env/time.h"
#include "src/net/tls/settings.h"

namespace cairn::config {

struct Common {
  version::Range speaks;  // what this program supports; not set by a flag
  std::string name;
  std::string address;  // from which the URLs follow; empty: they were given one by one
  std::string data_dir;
  std::string wal_dir;  // `<data_dir>/member/wal` unless given
  // Resolves links and relative paths. The process sets it before it starts its services.
  std::string (*real_path)(const std::string&) = nullptr;

  std::vector<membership::Url> listen_client_urls;  // those of --listen-client-http-urls included
  std::vector<membership::Url> advertise_client_urls;
  tls::Settings client_tls;  // for the ports of all services

  std::vector<membership::Url> listen_peer_urls;
  std::vector<membership::Url> advertise_peer_urls;
  tls::Settings peer_tls;
  std::optional<env::Duration> witness_after;  // not set: never

  env::Duration heartbeat_interval{0};
  env::Duration election_timeout{0};  // at least 5 heartbeat intervals, at most 50 s
  int64_t quota_backend_bytes = 0;    // 0: etcd's default of 2 GiB; below 0: no limit
  bool writes_objects = false;        // some service does: see frontend::Service

  // One line each, logged once the log is open.
  std::vector<std::string> warnings;
};

// InvalidArgument if one of the URLs of `flag` asks for TLS, and there is no certificate.
Status NeedCertificate(std::string_view flag, std::span<const membership::Url> urls,
                       const tls::Settings& settings);
// As in etcd, the URL alone decides. But somebody who gives other flags for TLS expects protection.
void WarnOfPlainText(std::span<const membership::Url> urls, const tls::Settings& settings,
                     Common* config);

}  // namespace cairn::config
