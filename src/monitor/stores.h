// Joins what the members tell about their copies into the state of each named store.
#pragma once

#include <map>
#include <string>

#include "src/monitor/observation.h"

namespace cairn::monitor {

struct Holder {
  std::string name;
  bool reached = false;
  const cairnpb::Vitals* vitals = nullptr;  // null: there are no fresh ones
};

// Null: the member tells of no such copy.
const cairnpb::Vitals::Copy* FindCopy(const cairnpb::Vitals& vitals, GroupId group);

// Adds all stores to the report, the worst first.
void DescribeStores(const Observation& seen, const std::map<NodeId, Holder>& members,
                    cairnpb::Report* report);

}  // namespace cairn::monitor
