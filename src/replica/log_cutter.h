// Released programs include this path.
#pragma once

#include "src/replication/replica/log_cutter.h"  // IWYU pragma: export
