// Released programs include this path.
#pragma once

#include "src/replication/replica/witness_changes.h"  // IWYU pragma: export
