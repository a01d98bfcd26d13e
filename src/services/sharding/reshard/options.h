// The limits of replacing shards, and the rules by which a store does that by itself.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>

#include "src/env/time.h"

namespace cairn::sharding {

struct ReshardOptions {
  // Versions travel in pieces of about this size. All members must have the same value.
  size_t piece_bytes = 256 << 10;
  // The versions of a shard with more files than this are read off the loop.
  uint64_t bulk_bytes = 16 << 20;
  // A copy keeps its history for a reader until that is silent for this long.
  env::Duration reader_silence = env::seconds(30);
  // Copies and backups leave the smaller of these free on a disk.
  uint64_t spare_bytes = 1 << 30;
  double spare_share = 0.1;

  // A load is the share of one loop that a shard's busiest copy takes.
  uint64_t split_bytes = 1 << 30;
  double split_load = 0.25;
  // Both of these are for two shards together.
  uint64_t merge_bytes = 128 << 20;
  double merge_load = 0.02;

  // In election timeouts.
  int poll_every = 10;
  int merge_after = 600;
  int remove_after = 5;  // reads that have begun at a replaced shard end meanwhile
  // Without progress for this long, the work is given up. Clients wait while shards are sealed.
  int stall_after = 30, stall_after_when_sealed = 3;

  // As frontend::ReadBusySeconds, on each loop. Empty: loads follow from the numbers of entries alone.
  std::function<double()> busy_seconds = {};

  // A shard must be split well before it is full. `quota` is --quota-backend-bytes.
  ReshardOptions& FitInto(int64_t quota) {
    if (quota > 0) split_bytes = std::min(split_bytes, static_cast<uint64_t>(quota) / 2);
    merge_bytes = split_bytes / 8;
    return *this;
  }
};

}  // namespace cairn::sharding
