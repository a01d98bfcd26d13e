// Keeps `cairn store rm files` from ending locked objects.
#pragma once

#include <functional>

#include "src/base/status.h"
#include "src/env/time.h"

namespace cairn::member {
class HostView;
}

namespace cairn::objects {

// Refuses while a bucket has object lock. Without a leader by `deadline`, this member's copy
// decides, because a broken store must stay removable. Call it on the first loop. `done` may run
// at once.
void CheckRemovable(member::HostView& host, env::Time deadline,
                    const std::function<void(const Status&)>& done);

}  // namespace cairn::objects
