// `cairn login HOST`: makes a user's own client file.
#pragma once

#include "src/base/status.h"
#include "src/services/frontend/command.h"

namespace cairn::account {

// A Verb::run. The call has client::ConnectionFlags, --fingerprint and --access-key.
Result<int> LogInAtHost(const frontend::Invocation& call);

}  // namespace cairn::account
