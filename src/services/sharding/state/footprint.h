// The keys that a shard's command depends on and may change. Only a condition and a write conflict.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "src/services/sharding/state/parts.h"
#include "src/store/mvcc/store.h"

namespace cairn::sharding {

// Refers to the bytes of the command.
struct Footprint {
  std::optional<TryId> part;  // set for a prepare
  // Only a part protects these. They include the fence, and puts that keep a value or a lease.
  std::vector<mvcc::KeyRange> compares;
  std::vector<mvcc::KeyRange> writes;  // on all branches
  std::vector<mvcc::KeyRange> reads;
  std::string_view request_id;  // counts as compared and written
};

bool Contains(mvcc::KeyRange range, std::string_view key);
void AddKeys(const etcd::TxnRequest& txn, Footprint* to);
// For a put, a delete, a transaction or a prepare, without its stamp. Reuses the memory of *to.
// False: it is malformed, or of another kind.
bool ReadFootprint(std::string_view command, Footprint* to);
// Whether one is a part, and the other could not be applied while that part is stored.
bool Conflict(const Footprint& a, const Footprint& b);

}  // namespace cairn::sharding
