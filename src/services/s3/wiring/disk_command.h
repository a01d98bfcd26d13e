// The verbs of `cairn disk` and `cairn node`, and `cairn objects check` (docs/operating/disks.md).
#pragma once

#include "src/services/s3/wiring/verbs.h"

namespace cairn::s3 {

Printed ListDisks(RootClient& cluster, const Arguments& given);
// These two take a node's name, and perhaps the path of one of its disks.
Printed DrainDisks(RootClient& cluster, const Arguments& given);
Printed RemoveDisks(RootClient& cluster, const Arguments& given);

Printed AddNode(RootClient& cluster, const Arguments& given);
Printed ListNodes(RootClient& cluster, const Arguments& given);

Printed CheckObjects(RootClient& cluster, const Arguments& given);

}  // namespace cairn::s3
