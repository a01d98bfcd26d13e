// The settings and limits of one copy of a pair.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "src/env/time.h"

namespace cairn::primary {

inline constexpr size_t kMaxInputBytes = 256 << 10;
inline constexpr size_t kMaxKeyBytes = 256;
inline constexpr size_t kMaxLoginBytes = 1024;
inline constexpr size_t kMaxAnswerBytes = 1 << 20;
inline constexpr size_t kMaxStateBytes = 256 << 20;
// How long the answer to a request with a key is remembered at least.
inline constexpr env::Duration kKeyLife = std::chrono::minutes(10);

struct PairOptions {
  std::string name = {};
  std::string url = {};        // where the other copies reach this one
  std::string save_line = {};  // empty: no checkpoints
  env::Duration lease_time = env::seconds(5);
  env::Duration answer_timeout = env::seconds(5);
  // A checkpoint is due after this many requests, or bytes of requests.
  uint64_t save_every = 100'000;
  uint64_t save_every_bytes = 64 << 20;

  size_t batch_bytes = 256 << 10;           // a batch is closed once it has this many
  size_t batches_in_flight = 3;             // the others wait, and grow meanwhile
  size_t max_unlogged_bytes = 16 << 20;     // of inputs and answers; the program waits then
  size_t max_open_requests = 10'000;        // further ones are refused
  size_t max_open_bytes = 64 << 20;         // likewise
  size_t max_logins = 200;                  // that are checked at once; each takes a connection
  size_t max_remembered_bytes = 256 << 20;  // further keys are refused
  uint64_t page_batches = 128;              // a backup reads this many at a time
  size_t max_backlog_bytes = 16 << 20;      // beyond this, it stops watching and reads pages
  uint64_t cut_batches = 10'000;            // deleted by one request
};

}  // namespace cairn::primary
