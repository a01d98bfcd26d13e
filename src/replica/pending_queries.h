// Released programs include this path.
#pragma once

#include "src/replication/replica/pending_queries.h"  // IWYU pragma: export
