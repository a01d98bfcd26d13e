// Released programs include this path.
#pragma once

#include "src/replication/replica/ticks.h"  // IWYU pragma: export
