// RiskLog: logs each risk when it appears, repeats it now and then, and logs its end.
#pragma once

#include <map>
#include <string>
#include <utility>

#include "src/cluster/monitor/risks.h"
#include "src/env/time.h"

namespace cairn::monitor {

class RiskLog {
 public:
  static constexpr env::Duration kBetweenWarnings = std::chrono::hours(1);
  static constexpr env::Duration kBetweenNotes = std::chrono::hours(24);
  // A risk that comes back within this time has never ended. So a value near its limit is no flood.
  static constexpr env::Duration kEndsAfter = env::seconds(60);

  // Call this regularly, with all risks that exist now.
  void Follow(const Risks& risks, env::Time now);

 private:
  struct Known {
    const char* headline;
    env::Time seen, told;
    cairnpb::Problem::Severity severity;  // as last told
  };
  std::map<std::pair<std::string, std::string>, Known> known_;  // by code and subject
};

}  // namespace cairn::monitor
