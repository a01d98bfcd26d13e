// The limits of the API. Whoever sets up the API chooses them.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

#include "src/env/time.h"
#include "src/services/frontend/quota.h"

namespace cairn::etcd {

// Room for protobuf and gRPC framing around the largest allowed request, as in etcd. Watch responses
// are cut into fragments at the same size.
inline constexpr size_t kRequestSlack = 512 << 10;

struct Limits {
  uint64_t max_txn_ops = 128;
  size_t max_request_bytes = 1572864;     // of one write
  int64_t max_deleted_keys = 0;           // by one request (DeleteLimit); 0: no limit
  int64_t max_compared_keys = 1'000'000;  // by the conditions of one transaction that writes
  size_t answer_bytes = 512 << 20;        // memory for all answers being made
  size_t watch_bytes = 512 << 20;         // memory for all watches
  // The time limit for a request whose client sets no shorter one.
  env::Duration request_timeout = env::seconds(7);
  env::Duration election_timeout = env::seconds(1);
  env::Duration watch_progress_interval = std::chrono::minutes(10);
  // A client that reads nothing of a large answer for this long (up to twice that) loses the rest.
  env::Duration reader_timeout = env::seconds(60);
  // If its data may be older than this, a serializable read asks the leader first. 0: never.
  env::Duration serializable_max_staleness{0};
  int64_t min_lease_ttl = 2;  // seconds; shorter grants are raised to this
  // The maximum size of this member's data. Negative: no limit.
  int64_t quota_backend_bytes = frontend::kDefaultQuotaBytes;

  // As in etcd: 5 s for the disk and the queue, plus two elections.
  static env::Duration RequestTimeout(env::Duration election_timeout) {
    return env::seconds(5) + 2 * election_timeout;
  }
  // As in etcd: one and a half elections, in whole heartbeats, rounded up to seconds.
  static int64_t MinLeaseTtl(env::Duration heartbeat, env::Duration election_timeout) {
    const env::Duration least = 3 * (election_timeout / heartbeat) / 2 * heartbeat;
    return (least + env::seconds(1) - env::Duration(1)) / env::seconds(1);
  }
};

}  // namespace cairn::etcd
