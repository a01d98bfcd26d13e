// Released programs include this path.
#pragma once

#include "src/replication/replica/neighbours.h"  // IWYU pragma: export
