// Released programs include this path.
#pragma once

#include "src/replication/snapshot/snapshot.h"  // IWYU pragma: export
