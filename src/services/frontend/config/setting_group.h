// SettingGroup: flags that the cluster can also keep for all members (docs/operating/settings.md).
#pragma once

#include <string_view>

#include "src/base/status.h"
#include "src/services/frontend/config/flags.h"

namespace cairn::config {

// Its flags make sense only together, so a member that is given one of them takes none from the
// cluster. Changes arrive in frontend::Running::OnSettings.
struct SettingGroup {
  std::string_view names;  // with blanks between
  // Checks what holds on every machine, so it reads no file. Null: the checks of a start do that.
  Status (*check)(const FlagValues& values) = nullptr;
  // The first name is a place that members write to. A restored or recovered copy of the cluster
  // leaves the group unused, until somebody sets that name again.
  bool names_place = false;
};

}  // namespace cairn::config
