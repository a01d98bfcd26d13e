// The master key on a member: the check at its start, and the call that rotates it.
#pragma once

#include <string>

#include "src/objects/node/node.h"
#include "src/services/frontend/service.h"

namespace cairn::objects {

// Ok without a file.
Status CheckMasterKeyFile(const frontend::Process& process, const NodeOptions& node);

// Serves calls::kRotateKey, on the loop of the store `files`. `node` outlives the table. A member with
// clients also `has_disks`.
void AddKeyRotation(Node& node, const std::string& file, bool has_disks,
                    frontend::CallTable& table);

}  // namespace cairn::objects
