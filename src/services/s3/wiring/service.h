// S3's service, as the process sees it. It builds on that of the object store, and shares its budget.
#pragma once

#include <vector>

#include "src/services/frontend/service.h"
#include "src/services/s3/gateway/gateway.h"

namespace cairn::s3 {

bool HasGateway(const config::FlagValues& values);
// Its gateway also serves these paths of other services. The process may use this many `cores`.
frontend::Service AsService(std::vector<OwnPath> own_paths, size_t cores);

}  // namespace cairn::s3
