// The flags for TLS: certificates, authorities, names, versions and cipher suites.
#pragma once

#include "src/base/status.h"
#include "src/config/config.h"
#include "src/services/frontend/config/flags.h"

namespace cairn::config {

// Fills in client_tls and peer_tls. The data directory and the URLs must be there already.
// InvalidArgument with one line that says what to do.
Status ReadTls(const FlagValues& values, Config* config);

}  // namespace cairn::config
