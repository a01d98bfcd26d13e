// `cairn status`: asks members for their report of the cluster, and shows it.
#pragma once

#include <span>
#include <string>

#include "src/base/status.h"

namespace cairn::cli {

std::string StatusUsage();

// `arguments` follow the word `status`. Returns the exit status. InvalidArgument: one line that
// says what is wrong with the flags.
Result<int> RunStatus(std::span<const std::string> arguments,
                      std::span<const std::string> environment);

}  // namespace cairn::cli
