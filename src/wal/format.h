// Released programs include this path.
#pragma once

#include "src/replication/wal/format.h"  // IWYU pragma: export
