// The settings of ZooKeeper's front end. Members may differ in them: those that decide the outcome
// of a write travel in its command.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "src/base/memory_pool.h"
#include "src/env/time.h"

namespace cairn::traffic {
class Meter;
}

namespace cairn::zookeeper {

struct Options {
  // The timeout that a client asks for is moved into these bounds.
  env::Duration min_session_timeout = env::seconds(4);
  env::Duration max_session_timeout = env::seconds(40);
  size_t max_connections_per_address = 60;  // 0: no limit
  size_t max_frame_bytes = (1 << 20) - 1;   // jute.maxbuffer; at most 31 MiB
  // False: ZooKeeper's own guarantee. A read may be old, but not older than the session has seen.
  bool linearizable_reads = true;
  bool ttl_nodes = true;
  bool enforce_quota = false;
  bool reconfig = false;
  env::Duration sweep_interval = env::seconds(60);  // for containers and TTL nodes
  env::Duration unused_container_age{0};  // after which one without any child ever goes; 0: never
  int64_t server_id = 0;  // the N of server.N in /zookeeper/config; 0: the first free one
  // Its line names an address for clients only while some line does. Curator takes whatever
  // addresses there are for all, so a cluster must name all or none.
  bool address_like_others = false;

  bool skip_acl = false;                  // every client passes every ACL
  std::string digest_algorithm = "SHA1";  // as OpenSSL calls it; empty: no logins with digests
  // These pass every ACL. Empty: there is no such user.
  std::string super_digest{};   // "user:base64"
  std::string super_subject{};  // of a certificate
  std::vector<std::string> super_sasl_users{};
  std::map<std::string, std::string, std::less<>> sasl_users{};  // passwords by name
  bool require_sasl = false;
  std::vector<std::string> required_schemes{};  // a client needs an id of one of them, if any
  std::vector<std::string> ensemble_names{};    // that `addauth ensemble` may ask for

  // The process's own limits bound these.
  size_t max_connections = 10'000;
  size_t memory_bytes = 256 << 20;  // for requests, replies and watches of all clients
  MemoryPool::Share memory{};       // lends more
  traffic::Meter* meter = nullptr;  // may be null
};

}  // namespace cairn::zookeeper
