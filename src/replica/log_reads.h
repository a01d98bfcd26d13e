// Released programs include this path.
#pragma once

#include "src/replication/replica/log_reads.h"  // IWYU pragma: export
