// Released programs include this path.
#pragma once

#include "src/replication/replica/forwarded_commands.h"  // IWYU pragma: export
