// Released programs include this path.
#pragma once

#include "src/replication/wal/write_queue.h"  // IWYU pragma: export
