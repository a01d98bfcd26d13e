// Released programs include this path.
#pragma once

#include "src/replication/replica/disk_watch.h"  // IWYU pragma: export
