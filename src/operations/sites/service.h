// A member's part in following another site, and in handing over to one (docs/operating/standby.md).
#pragma once

#include <functional>
#include <memory>

#include "src/cluster/member/host.h"
#include "src/config/setting_rules.h"
#include "src/services/frontend/service.h"

namespace cairn::standby {

// The references outlive the service. `restart` makes the process stop in order, and start again.
struct SiteParts {
  const frontend::Process& process;
  member::Host& host;
  const config::SettingRules& settings;
  std::function<void()> restart;
};

std::unique_ptr<frontend::Running> ServeSite(const SiteParts& parts);

}  // namespace cairn::standby
