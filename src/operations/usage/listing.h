// Filters, sums and sorts the rows of usage. The command, the console and the metrics all use it.
#pragma once

#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/operations/usage/calls.h"

namespace cairn::usage {

// InvalidArgument says what to write.
Status CheckQuery(const UsageQuery& query);
// The largest come first, unless the query asks for the fullest.
UsageList Choose(const std::vector<UsageRow>& rows, const UsageQuery& query);
std::string ToJson(const UsageList& list);

}  // namespace cairn::usage
