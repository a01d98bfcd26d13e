// Released programs include this path.
#pragma once

#include "src/replication/wal/record_builder.h"  // IWYU pragma: export
