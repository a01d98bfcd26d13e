// Released programs include this path.
#pragma once

#include "src/replication/replica/forward.h"  // IWYU pragma: export
