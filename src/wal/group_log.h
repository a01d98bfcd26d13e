// Released programs include this path.
#pragma once

#include "src/replication/wal/group_log.h"  // IWYU pragma: export
