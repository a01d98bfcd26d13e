// Released programs include this path.
#pragma once

#include "src/replication/replica/log_room.h"  // IWYU pragma: export
