// Released programs include this path.
#pragma once

#include "src/replication/wal/group_logs.h"  // IWYU pragma: export
