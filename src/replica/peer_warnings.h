// Released programs include this path.
#pragma once

#include "src/replication/replica/peer_warnings.h"  // IWYU pragma: export
