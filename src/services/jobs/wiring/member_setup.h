// Jobs on a member: the planner, and what it tells `cairn status`, the page and /metrics.
#pragma once

#include <memory>

#include "src/services/common/service.h"

namespace cairn::jobs {

// For Service::configure. Jobs have no flags. Their service must come after S3's.
Result<std::unique_ptr<frontend::Setup>> ConfigureMember(const config::FlagValues& values,
                                                         config::TextOfFile read,
                                                         config::Common* member);

}  // namespace cairn::jobs
