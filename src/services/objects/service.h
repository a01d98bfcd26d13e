// The object store's service, as the process sees it. It makes the member's Node, on which S3 and mounts
// build. So it comes before them.
#pragma once

#include <cstddef>

#include "src/net/tls/network.h"
#include "src/services/frontend/service.h"

namespace cairn::objects {

// The process may use this many `cores`. With flags for which it `has_gateway`, the budget is shared
// with S3's gateway.
frontend::Service AsService(size_t cores, bool (*has_gateway)(const config::FlagValues& values));

// ---- The parts of frontend::ObjectStore::budget

// The gateway's clients, the data port's and this member's own connections to others each get a
// third of the descriptors, less those for the disks' files.
size_t ConnectionsOfEach(const frontend::Budget& budget);
// For a port on the first of `loops`.
tls::Limits TlsLimitsOf(const frontend::Budget& budget, size_t loops);
// The memory that the object store leaves to the gateway.
size_t GatewayBytes(const frontend::Budget& budget);

}  // namespace cairn::objects
