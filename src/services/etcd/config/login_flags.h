// The flags for passwords and tokens.
#pragma once

#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/services/frontend/config/flags.h"
#include "src/store/auth/login/login_options.h"

namespace cairn::config {

// InvalidArgument has one line that says what to do.
Status ReadLogin(const FlagValues& values, auth::LoginOptions* login,
                 std::vector<std::string>* warnings);

}  // namespace cairn::config
