// Released programs include this path.
#pragma once

#include "src/replication/replica/lost_entries.h"  // IWYU pragma: export
