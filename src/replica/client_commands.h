// Released programs include this path.
#pragma once

#include "src/replication/replica/client_commands.h"  // IWYU pragma: export
