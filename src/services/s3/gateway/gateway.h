// Gateway: serves S3's operations. It keeps no state that matters: records are in the store, and
// bytes on the chains. So a client may send each request to another member. Use it on the data loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/duration_histogram.h"
#include "src/base/memory_pool.h"
#include "src/base/status.h"
#include "src/cluster/background/report.h"
#include "src/env/env.h"

namespace cairn::objects {
class Client;
class Extents;
class Session;
}  // namespace cairn::objects

namespace cairn::traffic {
class Meter;
}

namespace cairn::s3 {

class Call;

// Another service's part of the gateway: /_cairn/NAME, and all below it.
struct OwnPath {
  std::string name;
  // Gets each request whose signature is right. It answers as an operation does (call.h).
  std::function<void(Call&)> serve;
};

struct GatewayOptions {
  std::string region;  // empty: every region is accepted, and answers name us-east-1
  std::string domain;  // not empty: the host BUCKET.DOMAIN names a bucket
  size_t max_connections = 4096;
  // For bodies that wait to be hashed or parsed. Extents has a budget of its own. Each large
  // upload needs 128 KiB of it to begin, and gets 503 if it has waited for `memory_timeout`.
  size_t memory_bytes = 32 << 20;
  MemoryPool::Share memory;  // lends more
  env::Duration memory_timeout = env::seconds(15);
  size_t hash_workers = 2;  // threads; they start with the first large body
  // A download that lasts longer gives its slices to the session. Keep it at half of the trash's
  // time at most.
  env::Duration pin_after = env::seconds(60);
  env::Duration lifecycle_day = env::seconds(24 * 3600);
  bool applies_lifecycle = true;             // one gateway of a process is enough for that
  std::vector<std::string> cors_origins;     // allowed in buckets without CORS rules
  std::vector<std::string> trusted_proxies;  // as from IpNetworkBytes
  std::string initial_key, initial_secret;   // empty: none
  std::vector<OwnPath> own_paths;
  traffic::Meter* meter = nullptr;                                 // may be null
  std::string_view (*page_file)(std::string_view name) = nullptr;  // empty if it is unknown
};

// A plain value, so it may be posted to another loop.
struct GatewayStats {
  static constexpr auto kBounds = DoublingBounds<16>(env::microseconds(500));

  struct Operation {
    std::string_view name;            // such as "PutObject"; it lives as long as the program
    std::map<int, uint64_t> answers;  // by HTTP status; 499: broken off, by either side
    DurationHistogram time{kBounds};  // from a request's head to the end of its answer
  };

  struct OwnRequests {
    uint64_t count = 0, failed = 0;
  };

  std::vector<Operation> operations;                // those that have had an answer
  std::map<std::string, OwnRequests> own_requests;  // by the name of an OwnPath
  uint64_t connections = 0;
  uint64_t requests_in_flight = 0;
  uint64_t failed_requests = 0;  // of S3, through no fault of the client
  uint64_t object_bytes_received = 0;
  uint64_t object_bytes_sent = 0;
  background::JobReports jobs;
};

class Gateway {
 public:
  // `client`, `session` and `extents` must outlive the gateway. env.network adds TLS, if it is wanted.
  static std::unique_ptr<Gateway> Create(env::Env env, objects::Client& client,
                                         objects::Session& session, objects::Extents& extents,
                                         const GatewayOptions& options);
  // Closes all connections.
  virtual ~Gateway() = default;

  // May be called for several addresses. Returns the one in use.
  virtual Result<env::Address> Listen(const env::Address& address) = 0;
  // Stops accepting connections. Requests may finish until `grace` has passed. Then all connections
  // are closed, and `done` runs.
  virtual void Shutdown(env::Duration grace, env::Task done) = 0;

  virtual GatewayStats stats() const = 0;
};

}  // namespace cairn::s3
