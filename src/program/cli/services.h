// The services of this program.
#pragma once

#include <span>

#include "src/services/common/service.h"

namespace cairn::cli {

// In the order of the help. The first is etcd's: see etcd::Carrier.
std::span<const frontend::Service> AllServices();
// Those of the process and of all services.
const config::FlagTable& AllFlags();

}  // namespace cairn::cli
