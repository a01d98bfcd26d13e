// Released programs include this path.
#pragma once

#include "src/replication/wal/segment_files.h"  // IWYU pragma: export
