// Released programs include this path.
#pragma once

#include "src/replication/wal/disk_check.h"  // IWYU pragma: export
