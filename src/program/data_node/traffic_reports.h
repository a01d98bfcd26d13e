// Makes a data node's gateway count in `cairn top`, and hold its users to their limits.
#pragma once

#include "src/env/routine.h"
#include "src/objects/client/client.h"
#include "src/services/frontend/traffic/meter.h"

namespace cairn::data_node {

// Reports to a member again and again, and obeys its answers. Without one, the last limits stay. It
// runs on the loop of `client`, and never ends.
env::Routine<> ReportTraffic(env::Executor& executor, objects::Client& client,
                             traffic::Meter& meter);

}  // namespace cairn::data_node
