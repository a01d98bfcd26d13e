// One cause is one warning. Its effects stay in the report, because programs rely on their codes.
#pragma once

#include "proto/cairn/monitor.pb.h"

namespace cairn::monitor {

// Sets Problem::cause where another problem of the report explains all of it.
void FindCauses(cairnpb::Report* report);

}  // namespace cairn::monitor
