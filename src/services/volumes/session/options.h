// A session's settings and counters. The simulator makes the sizes and times small.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/env/network.h"
#include "src/env/time.h"

namespace cairn::volumes {

class SharedMemory;

struct SessionOptions {
  std::string volume;  // the store's name; empty: the store that the port leads to
  // Tried in this order. For TLS they have tls::kPrefix, and the network comes from tls::Wrap.
  std::vector<env::Address> endpoints;
  std::string user;  // empty: no login
  std::string password;
  std::optional<int64_t> at;  // nanoseconds since 1970: only read, and the volume as it was then
  env::Duration max_stale{0};
  bool only_serving_site = false;                   // see Begin
  env::Duration timeout = env::seconds(30);         // of a request, with all its repetitions
  env::Duration silence = env::milliseconds(1500);  // after this, a member is left for the next
  env::Duration sign_of_life = env::seconds(1);     // of the lock's holder
  size_t cache_blocks = 8192;
  std::shared_ptr<SharedMemory> shared;  // may be null; not with `at`
  size_t read_ahead_blocks = 256;
  size_t part_bytes = 500 << 10;  // a part has at least one block
};

struct SessionStats {
  uint64_t requests = 0;
  uint64_t commits = 0;
  uint64_t blocks_sent = 0;
  uint64_t bytes_sent = 0;  // of messages, with repetitions
  uint64_t bytes_received = 0;
  uint64_t shared_blocks = 0;  // taken from the shared cache
  uint64_t early_turns = 0;
  uint64_t wrong_patches = 0;  // their checksums have failed, and their blocks were dropped
};

}  // namespace cairn::volumes
