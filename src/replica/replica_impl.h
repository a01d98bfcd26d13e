// Released programs include this path.
#pragma once

#include "src/replication/replica/replica_impl.h"  // IWYU pragma: export
