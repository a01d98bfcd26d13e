// Released programs include this path.
#pragma once

#include "src/replication/snapshot/piece_window.h"  // IWYU pragma: export
