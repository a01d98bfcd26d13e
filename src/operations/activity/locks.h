// Finds the locks that somebody waits for, in the stores' own records. So it costs nothing until a
// reader asks, and also finds waits that began long before.
#pragma once

#include <map>
#include <string>

#include "src/services/frontend/traffic/meter.h"

namespace cairn::member {
class HostView;
}

namespace cairn::activity {

using Locks = std::map<std::string, traffic::LockState>;

// In the copies of this loop. Only a store's leader counts the waiters, but any member may be the one
// that knows the holder's user and address.
Locks FindLocks(member::HostView& view, traffic::Meter& meter);

}  // namespace cairn::activity
