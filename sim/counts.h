// Counts of the cases that a service's workload has exercised.
#pragma once

#include <cstddef>
#include <map>
#include <string_view>

namespace cairn::sim {

// By a name in the plural, such as "late writes". A range of seeds fails if a count stays 0.
using Counts = std::map<std::string_view, size_t>;

}  // namespace cairn::sim
