// Released programs include this path.
#pragma once

#include "src/replication/wal/segments.h"  // IWYU pragma: export
