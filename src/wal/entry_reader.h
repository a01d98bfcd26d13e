// Released programs include this path.
#pragma once

#include "src/replication/wal/entry_reader.h"  // IWYU pragma: export
