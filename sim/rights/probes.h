// Probes: a real client of each service. They call as the user for ever, and tell the judge.
#pragma once

#include <memory>
#include <vector>

#include "sim/connection.h"
#include "sim/rights/judge.h"

namespace cairn::sim::rights {

inline env::Address TreePortOf(size_t member) { return {"m" + std::to_string(member) + ":2181"}; }
inline env::Address MountPortOf(size_t member) { return {"m" + std::to_string(member) + ":2391"}; }

// Of Judge::served.
inline constexpr size_t kServices = 6;

// Destroy them only with their process.
std::vector<std::shared_ptr<void>> StartProbes(env::sim::Process& process, Judge& judge);

}  // namespace cairn::sim::rights
