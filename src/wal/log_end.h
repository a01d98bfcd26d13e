// Released programs include this path.
#pragma once

#include "src/replication/wal/log_end.h"  // IWYU pragma: export
