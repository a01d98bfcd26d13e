// A member's flags for mounts (docs/operating/file-systems.md).
#pragma once

#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/env/network.h"
#include "src/services/frontend/config/common.h"
#include "src/services/frontend/config/flags.h"

namespace cairn::config {

struct MountConfig {
  std::vector<env::Address> listen;  // empty: no gateway
  std::string advertised;            // URLs, with commas
};

FlagSet MountFlags();
// InvalidArgument has one line that says what to do. Adds to the warnings of `member`.
Result<MountConfig> ReadMount(const FlagValues& values, Common* member);

}  // namespace cairn::config
