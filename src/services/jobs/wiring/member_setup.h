// Jobs on a member: the planner, and what it tells `cairn status`, the page and /metrics.
#pragma once

#include "src/services/frontend/service.h"

namespace cairn::jobs {

// Their service must come after S3's.
frontend::Setup MemberSetup();

}  // namespace cairn::jobs
