// Released programs include this path.
#pragma once

#include "src/replication/wal/recovery.h"  // IWYU pragma: export
