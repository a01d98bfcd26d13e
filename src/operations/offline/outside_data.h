// Collects the services' advice about data outside the stores, such as the bytes of objects.
#pragma once

#include <algorithm>
#include <map>
#include <span>
#include <string>
#include <string_view>

#include "src/services/frontend/service.h"

namespace cairn::offline {

// The lines that services have for the operator, about stores of these kinds.
inline std::string NotesOn(std::span<const frontend::Service> services,
                           std::span<const std::string> kinds,
                           std::string_view frontend::OutsideData::*note) {
  std::string notes;
  for (const frontend::Service& service : services) {
    for (const frontend::OutsideData& data : service.outside_data) {
      if (std::ranges::count(kinds, data.kind) > 0) notes += data.*note;
    }
  }
  return notes;
}

// For StoresPlan::commands.
inline std::map<std::string, std::string> RecoverCommands(
    std::span<const frontend::Service> services) {
  std::map<std::string, std::string> commands;
  for (const frontend::Service& service : services) {
    for (const frontend::OutsideData& data : service.outside_data)
      commands.emplace(data.kind, data.recover_command());
  }
  return commands;
}

}  // namespace cairn::offline
