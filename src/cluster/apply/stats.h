// What a store's state machine has done since the process started, for metrics and the quota.
#pragma once

#include <cstdint>

namespace cairn::apply {

// The estimated sizes of the records of a key and of a lease, the same as in etcd.
inline constexpr uint64_t kKeyRecordCost = 256;
inline constexpr uint64_t kLeaseGrantCost = 64;

// Each put, delete and range counts by itself, also inside a transaction or its conditions. A
// request with more than one of them also counts as a transaction.
struct Operations {
  uint64_t ranges = 0;
  uint64_t puts = 0;
  uint64_t deletes = 0;
  uint64_t txns = 0;
  uint64_t put_bytes = 0;  // size of keys and values

  Operations& operator+=(const Operations& other) {
    ranges += other.ranges;
    puts += other.puts;
    deletes += other.deletes;
    txns += other.txns;
    put_bytes += other.put_bytes;
    return *this;
  }
  // Adds the operations of one request, which do not include a transaction yet.
  void AddRequest(Operations request) {
    request.txns = request.ranges + request.puts + request.deletes > 1 ? 1 : 0;
    *this += request;
  }
};

struct Stats {
  Operations operations;
  uint64_t commands = 0;
  uint64_t refused = 0;  // commands that could not be done and changed nothing
  uint64_t leases_granted = 0;

  // An estimate of how much all of these have added to the data.
  uint64_t SpaceCost() const {
    return operations.puts * kKeyRecordCost + operations.put_bytes +
           leases_granted * kLeaseGrantCost;
  }
};

}  // namespace cairn::apply
