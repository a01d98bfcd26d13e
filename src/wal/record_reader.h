// Released programs include this path.
#pragma once

#include "src/replication/wal/record_reader.h"  // IWYU pragma: export
