// Released programs include this path.
#pragma once

#include "src/replication/replica/pending_commands.h"  // IWYU pragma: export
