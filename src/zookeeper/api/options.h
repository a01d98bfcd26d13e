// The settings of ZooKeeper's front end. Members may differ in them: those that decide the outcome
// of a write travel in its command.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "src/env/time.h"

namespace cairn::zookeeper {

struct Options {
  // The timeout that a client asks for is moved into these bounds.
  env::Duration min_session_timeout = env::seconds(4);
  env::Duration max_session_timeout = env::seconds(40);
  size_t max_connections_per_address = 60;  // 0: no limit
  size_t max_frame_bytes = (1 << 20) - 1;   // jute.maxbuffer; at most 16 MiB
  // False: ZooKeeper's own guarantee. A read may be old, but not older than the session has seen.
  bool linearizable_reads = true;
  bool ttl_nodes = true;
  bool enforce_quota = false;
  bool reconfig = false;
  env::Duration sweep_interval = env::seconds(60);  // for containers and TTL nodes
  int64_t server_id = 0;  // the N of server.N in /zookeeper/config; 0: the first free one

  std::string super_digest{};  // "user:base64"; empty: there is no such user
  std::map<std::string, std::string, std::less<>> sasl_users{};  // passwords by name
  bool require_sasl = false;

  // These follow from the process's own limits.
  size_t max_connections = 10'000;
  size_t memory_bytes = 256 << 20;  // for requests, replies and watches of all clients
};

}  // namespace cairn::zookeeper
