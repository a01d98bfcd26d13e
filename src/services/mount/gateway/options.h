// The settings and counters of a gateway. The simulator makes the sizes small.
#pragma once

#include <cstddef>
#include <cstdint>

#include "src/base/memory_pool.h"
#include "src/env/time.h"

namespace cairn::traffic {
class Meter;
}

namespace cairn::mount {

struct GatewayOptions {
  env::seconds lease{10};                         // of a session
  env::Duration revoke_limit = env::seconds(60);  // a mount that ignores a revocation is evicted
  env::Duration request_timeout = env::seconds(5);
  size_t max_connections = 1024;
  size_t side_bytes = 64 << 10;  // smaller reads and writes stay on the first data loop

  // A journal is cut into batches. Each has one upload at most, and goes into one entry.
  size_t batch_items = 256;
  size_t batch_data_bytes = 4 << 20;
  size_t max_uploads = 4;  // of a link; meanwhile the next batch grows
  // Reading pauses while so much waits for the disks, for one link or for all. Reads count
  // against the second limit too, and may take half of it.
  size_t link_memory_bytes = 16 << 20;
  size_t memory_bytes = 64 << 20;
  MemoryPool::Share memory{};       // lends more
  traffic::Meter* meter = nullptr;  // may be null

  // A batch with no more data than this takes it along in its entry. That is one sync in place of
  // three. It ends when the file system has `max_inline_bytes` that the cleaner has not moved.
  size_t inline_batch_bytes = 256 << 10;
  uint64_t max_inline_bytes = 256 << 20;
};

// They only rise.
struct GatewayStats {
  uint64_t steps = 0;
  env::Duration step_time{0};
  uint64_t failures = 0;  // requests that failed through no fault of the mount
  uint64_t items = 0;
  uint64_t written_bytes = 0;
  uint64_t inline_bytes = 0;  // a part of the written ones
  uint64_t read_bytes = 0;
  uint64_t grants = 0;
  uint64_t revocations = 0;
};

}  // namespace cairn::mount
