// Released programs include this path.
#pragma once

#include "src/replication/replica/read_lease_clock.h"  // IWYU pragma: export
