// The place that env::LogLimit had in version 0.1. Programs of that release include this file.
#pragma once

#include "src/env/log_limit.h"

namespace cairn::transport {

using LogLimit = env::LogLimit;

}  // namespace cairn::transport
