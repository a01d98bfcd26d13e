// The verbs of `cairn disk` and `cairn node`, and `cairn objects check` (docs/operating/disks.md).
#pragma once

#include "src/services/objects/verbs.h"

namespace cairn::objects {

Printed ListDisks(RootClient& cluster, const Invocation& call);
// These two take a node's name, and perhaps the path of one of its disks.
Printed DrainDisks(RootClient& cluster, const Invocation& call);
Printed RemoveDisks(RootClient& cluster, const Invocation& call);

Printed ListNodes(RootClient& cluster, const Invocation& call);

Printed DropLost(RootClient& cluster, const Invocation& call);
Result<int> CheckObjects(const Invocation& call);

}  // namespace cairn::objects
