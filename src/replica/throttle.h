// Released programs include this path.
#pragma once

#include "src/replication/replica/throttle.h"  // IWYU pragma: export
