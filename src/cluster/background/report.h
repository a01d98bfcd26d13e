// What `cairn status` and the log learn of background work.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "src/base/log.h"
#include "src/env/time.h"

namespace cairn::background {

struct JobReport {
  std::string name, store, unit;
  std::optional<env::Duration> running_for;
  uint64_t done = 0;      // units, in the present or last pass
  uint32_t failures = 0;  // passes in a row
  std::string error;      // the last one
  env::Duration error_age{0};
};

using JobReports = std::vector<JobReport>;

// The callback for a single step that nobody waits for. It takes a Status or a Result. `job` says
// what the step does, such as "evict a mount". Repeated work is a Job instead.
inline auto LogFailure(const char* job, std::string store = {}) {
  return [job, name = std::move(store)](const auto& outcome) {
    Status error;
    if constexpr (requires { outcome.status(); }) {
      error = outcome.status();
    } else {
      error = outcome;
    }
    if (!error.ok())
      log::Info("a background step has failed", {{"job", job}, {"store", name}, {"error", error}});
  };
}

}  // namespace cairn::background
