// Released programs include this path.
#pragma once

#include "src/replication/wal/idle_timer.h"  // IWYU pragma: export
