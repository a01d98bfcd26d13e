// Released programs include this path.
#pragma once

#include "src/replication/replica/pending_reads.h"  // IWYU pragma: export
