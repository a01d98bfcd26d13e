// The evidence for room under quotas (docs/operating/monitoring.md#quotas).
#pragma once

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "proto/cairn/monitor.pb.h"
#include "src/cluster/monitor/promises.h"

namespace cairn::monitor {

// `subject` is such as "the bucket invoices". `limit` is not 0.
Evidence RoomOf(Promise promise, const std::string& subject, uint64_t used, uint64_t limit);

// Sums up any number of quotas. It names only the fullest of those that are nearly used up, so the
// evidence stays small, and tells other users nothing about the rest.
class Quotas {
 public:
  // `subject` is such as "the buckets".
  Quotas(Promise promise, std::string subject) : promise_(promise), subject_(std::move(subject)) {}

  // A `limit` of 0 means no quota. `subject` is called only if it is needed.
  void Add(uint64_t used, uint64_t limit, absl::FunctionRef<std::string()> subject);
  // Those that it names, and last the sum.
  std::vector<Evidence> ToEvidence() const;

 private:
  Promise promise_;
  std::string subject_;
  uint64_t count_ = 0, nearly_full_ = 0, highest_percent_ = 0;
  std::vector<Evidence> fullest_;  // the fullest first
};

// For the default store, named stores, shards and volumes. File systems count their files instead.
std::vector<Evidence> RoomOfStores(const cairnpb::Report& report);
bool HasFileSystems(const cairnpb::Report& report);

}  // namespace cairn::monitor
