// S3's service, as the process sees it.
#pragma once

#include "src/services/common/service.h"

namespace cairn::s3 {

frontend::Service AsService();

}  // namespace cairn::s3
