// Estimates how much of the space quota a request will use, in the same way as etcd: a fixed cost
// for the records of each key or lease, plus the bytes of keys and values. 0: the request never
// adds data.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <vector>

#include "src/cluster/apply/stats.h"
#include "src/services/etcd/state/requests.h"

namespace cairn::etcd {

inline uint64_t SpaceCost(const PutRequest& put) {
  return apply::kKeyRecordCost + put.key.size() + put.value.size();
}

// The cost of the more expensive branch.
inline uint64_t SpaceCost(const TxnRequest& txn) {
  const auto cost = [](const std::vector<RequestOp>& ops) {
    uint64_t sum = 0;
    for (const RequestOp& op : ops) {
      if (const auto* put = std::get_if<PutRequest>(&op)) sum += SpaceCost(*put);
      const auto* nested = std::get_if<std::unique_ptr<TxnRequest>>(&op);
      if (nested != nullptr) sum += SpaceCost(**nested);
    }
    return sum;
  };
  return std::max(cost(txn.success), cost(txn.failure));
}

}  // namespace cairn::etcd
