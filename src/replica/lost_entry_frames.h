// Released programs include this path.
#pragma once

#include "src/replication/replica/lost_entry_frames.h"  // IWYU pragma: export
