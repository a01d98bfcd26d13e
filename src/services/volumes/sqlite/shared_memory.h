// The memory in which the programs of one Unix user and one login keep the blocks of a volume.
#pragma once

#include <memory>
#include <string>

#include "src/services/volumes/session/link.h"
#include "src/services/volumes/session/options.h"
#include "src/services/volumes/session/shared_cache.h"

namespace cairn::volumes {

// Null if it is switched off, or cannot be had. `folder` is the link's.
std::shared_ptr<SharedMemory> OpenSharedMemory(const SessionOptions& options, const LinkFile& link,
                                               const std::string& folder);

}  // namespace cairn::volumes
