// Released programs include this path.
#pragma once

#include "src/replication/replica/received_forwards.h"  // IWYU pragma: export
