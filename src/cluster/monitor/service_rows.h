// The rows of services in a report. The monitor knows no service: it adds up what members tell.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "proto/cairn/monitor.pb.h"
#include "src/env/time.h"

namespace cairn::monitor {

struct ServiceRow {
  using Figures = std::vector<std::pair<std::string, uint64_t>>;

  std::string service;    // as people write it; the screen has room for 9 characters
  uint64_t requests = 0;  // since the start; it must never fall
  uint64_t failed = 0;    // likewise; through no fault of the client
  env::Duration time{0};  // that the requests took
  Figures own = {};       // of this member, such as its connections
  Figures shared = {};    // of the whole cluster, as this member knows them
};

// A service may do this on several loops. Its `shared` figures are then the highest, and all others
// are sums.
void AddRow(const ServiceRow& row, cairnpb::Vitals* vitals);
// Adds what the services and copies of one loop have described.
void AddVitals(cairnpb::Vitals part, cairnpb::Vitals* sum);

// Counts the rows of one member into the report's services.
void CountRows(const std::string& member, const cairnpb::Vitals& vitals, cairnpb::Report* report);

}  // namespace cairn::monitor
