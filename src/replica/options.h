// Released programs include this path.
#pragma once

#include "src/replication/replica/options.h"  // IWYU pragma: export
