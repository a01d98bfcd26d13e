// Makes the Extents of a loop.
#pragma once

#include <memory>

#include "src/objects/chain/data_node.h"
#include "src/objects/chain/extents.h"
#include "src/objects/chain/port.h"

namespace cairn::objects {

// `node` is that of the same loop, or null in a process without disks. The arguments outlive the
// result, and the result outlives its uploads and downloads. It asks the ledger for nothing before
// the first of those.
//
// Idle and slow clients cannot starve others. For that, each may hold a little beyond
// PortOptions::memory_bytes: an upload 16 KiB and its last Write, a download 32 KiB.
std::unique_ptr<Extents> NewExtents(Port& port, LedgerClient& ledger, DataNode* node);

}  // namespace cairn::objects
