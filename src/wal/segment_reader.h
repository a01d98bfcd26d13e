// Released programs include this path.
#pragma once

#include "src/replication/wal/segment_reader.h"  // IWYU pragma: export
