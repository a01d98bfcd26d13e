// How an import begins and ends in Cairn, whatever its source is.
#pragma once

#include "src/zookeeper/import/side.h"

namespace cairn::zookeeper::importing {

// Both raise the target's zxid well above that of the source.
Status BeginImport(Side& target, int64_t source_zxid);
Status EndImport(Side& target, int64_t source_zxid);

}  // namespace cairn::zookeeper::importing
