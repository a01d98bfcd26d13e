// Released programs include this path.
#pragma once

#include "src/replication/wal/wal.h"  // IWYU pragma: export
