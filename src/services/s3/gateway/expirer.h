// Drives the passes of lifecycle rules (src/objects/catalog/lifecycle.h). Every gateway runs it. The
// store knows how far a pass has got, so of two that meet, one gives way.
#pragma once

#include "src/cluster/background/runner.h"
#include "src/objects/client/client.h"

namespace cairn::s3 {

env::Routine<Status> ExpireObjects(env::Executor& executor, objects::Client& client,
                                   env::Duration day, background::Job& job);

}  // namespace cairn::s3
