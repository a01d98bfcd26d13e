// Released programs include this path.
#pragma once

#include "src/replication/replica/conf_applier.h"  // IWYU pragma: export
