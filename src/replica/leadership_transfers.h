// Released programs include this path.
#pragma once

#include "src/replication/replica/leadership_transfers.h"  // IWYU pragma: export
