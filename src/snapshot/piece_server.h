// Released programs include this path.
#pragma once

#include "src/replication/snapshot/piece_server.h"  // IWYU pragma: export
