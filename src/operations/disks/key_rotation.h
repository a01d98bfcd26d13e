// The call that rotates the master key.
#pragma once

#include <string>

#include "src/objects/node/node.h"
#include "src/services/frontend/service.h"

namespace cairn::objects {

// Serves calls::kRotateKey, on the loop of the store `files`. `node` outlives the table. A member with
// clients also `has_disks`.
void AddKeyRotation(Node& node, const std::string& file, bool has_disks,
                    frontend::CallTable& table);

}  // namespace cairn::objects
