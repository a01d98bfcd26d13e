// `cairn store`: creates, shows, moves and removes the named stores of a running cluster.
#pragma once

#include <span>
#include <string>

#include "src/base/status.h"

namespace cairn::cli {

std::string StoreUsage();

// `arguments` follow the word `store`. Returns the exit status. An error: the command line is wrong.
Result<int> RunStore(std::span<const std::string> arguments,
                     std::span<const std::string> environment);

}  // namespace cairn::cli
