#include "sim/checkers/leases.h"

#include <algorithm>
#include <map>
#include <string>

namespace cairn::sim {

size_t CheckLeases(const History& history, const std::vector<Committed>& log,
                   const Reference& reference, int64_t drift_ppm, Violations& violations) {
  // By lease: the answered requests that extended it.
  std::map<int64_t, std::vector<const Operation*>> given;
  for (const Operation& op : history.operations()) {
    const bool gives = op.kind == OpKind::kGrant || op.kind == OpKind::kKeepAlive;
    if (gives && op.outcome == Outcome::kOk && op.ttl > 0) given[op.lease].push_back(&op);
  }
  size_t expired = 0;
  for (size_t i = 0; i < log.size(); ++i) {
    if (log[i].command.empty() ||
        static_cast<command::Kind>(log[i].command[0]) != command::Kind::kLeaseExpire) {
      continue;
    }
    for (const int64_t lease : reference.ended(i)) {
      ++expired;
      for (const Operation* op : given[lease]) {
        const int64_t ttl = op->ttl * 1'000'000'000;
        const int64_t until = op->asked_at + ttl - ttl / 1'000'000 * drift_ppm;
        if (log[i].seen_at >= until) continue;
        violations.Report(
            "leases", "lease " + std::to_string(lease) + " ended at " +
                          std::to_string(log[i].seen_at / 1'000'000) + " ms, but had time until " +
                          std::to_string(until / 1'000'000) + " ms: " + op->ToString());
        return expired;
      }
    }
  }
  return expired;
}

}  // namespace cairn::sim
