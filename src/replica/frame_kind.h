// Released programs include this path.
#pragma once

#include "src/replication/replica/frame_kind.h"  // IWYU pragma: export
