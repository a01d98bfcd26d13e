// Released programs include this path.
#pragma once

#include "src/replication/wal/wal_impl.h"  // IWYU pragma: export
