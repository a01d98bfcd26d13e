// What `cairn status` learns of a background job.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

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

}  // namespace cairn::background
