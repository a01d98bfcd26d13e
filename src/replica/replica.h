// Released programs include this path.
#pragma once

#include "src/replication/replica/replica.h"  // IWYU pragma: export
