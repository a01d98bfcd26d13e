// Joins what the members tell about their copies into the state of each named store.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "src/cluster/monitor/observation.h"

namespace cairn::monitor {

struct Holder {
  std::string name;
  bool reached = false;
  const cairnpb::Vitals* vitals = nullptr;  // null: there are no fresh ones
};

// Null: the member tells of no such copy.
const cairnpb::Vitals::Copy* FindCopy(const cairnpb::Vitals& vitals, GroupId group);

// The time of the last backup that holds this store. 0: none is known.
int64_t BackupMsOf(const Observation& seen, GroupId group);

// Adds all stores to the report, the worst first.
void DescribeStores(const Observation& seen, const std::map<NodeId, Holder>& members,
                    cairnpb::Report* report);

// The members whose copies keep a move from ending, once the other copies have done what they can.
std::vector<std::string> MembersHoldingUp(const cairnpb::Store& store);

}  // namespace cairn::monitor
