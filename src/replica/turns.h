// Released programs include this path.
#pragma once

#include "src/replication/replica/turns.h"  // IWYU pragma: export
