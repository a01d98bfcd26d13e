// Finding: a problem of a report, while it is being made.
#pragma once

#include <string>
#include <vector>

#include "proto/cairn/monitor.pb.h"

namespace cairn::monitor {

struct Finding {
  cairnpb::Problem::Severity severity;
  std::string code;
  std::string what;
  std::string advice;
  std::string page = {};
  std::string command = {};
};
using Findings = std::vector<Finding>;

}  // namespace cairn::monitor
