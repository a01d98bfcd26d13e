// S3's service, as the process sees it.
#pragma once

#include <vector>

#include "src/services/common/service.h"
#include "src/services/s3/gateway/gateway.h"

namespace cairn::s3 {

// Its gateway also serves these paths of other services. The process may use this many `cores`.
frontend::Service AsService(std::vector<OwnPath> own_paths, size_t cores);

}  // namespace cairn::s3
