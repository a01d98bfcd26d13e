// Released programs include this path.
#pragma once

#include "src/replication/replica/query_asker.h"  // IWYU pragma: export
