// The services of this program.
#pragma once

#include <map>
#include <span>
#include <string>
#include <string_view>

#include "src/services/common/service.h"

namespace cairn::cli {

// In the order of the help. The first is etcd's: see etcd::Carrier.
std::span<const frontend::Service> AllServices();
// Those of the process and of all services.
const config::FlagTable& AllFlags();

// The lines that services have for the operator, about stores of these kinds.
std::string NotesOn(std::span<const std::string> kinds,
                    std::string_view frontend::OutsideData::*note);
// For offline::StoresPlan::commands.
std::map<std::string, std::string> RecoverCommands();

}  // namespace cairn::cli
