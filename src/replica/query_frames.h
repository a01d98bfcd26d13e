// Released programs include this path.
#pragma once

#include "src/replication/replica/query_frames.h"  // IWYU pragma: export
