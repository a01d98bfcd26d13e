// The services of this program.
#pragma once

#include <span>

#include "src/config/config.h"
#include "src/services/frontend/service.h"

namespace cairn::cli {

// For a program with one more service, such as examples/queue_service. Call it before main. Returns true.
bool AddService(frontend::Service (*make)());
// In the order of the help, in which they also start. Each comes after those that it builds on.
std::span<const frontend::Service> AllServices();
// Checks their flags, and fills in Config::etcd, Config::services and Config::settings.
Status ConfigureServices(const config::FlagValues& values, config::TextOfFile read,
                         config::Config* member);
// Those of the process and of all services.
const config::FlagTable& AllFlags();

}  // namespace cairn::cli
