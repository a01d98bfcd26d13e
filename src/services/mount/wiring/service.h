// The service of file systems, as the process sees it.
#pragma once

#include "src/services/common/service.h"

namespace cairn::mount {

// It must come after S3's, which makes the object store.
frontend::Service AsService();

}  // namespace cairn::mount
