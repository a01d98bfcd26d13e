// Released programs include this path.
#pragma once

#include "src/replication/replica/linearizable_reads.h"  // IWYU pragma: export
