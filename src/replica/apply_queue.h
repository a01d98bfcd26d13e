// Released programs include this path.
#pragma once

#include "src/replication/replica/apply_queue.h"  // IWYU pragma: export
