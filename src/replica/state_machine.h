// Released programs include this path.
#pragma once

#include "src/replication/replica/state_machine.h"  // IWYU pragma: export
