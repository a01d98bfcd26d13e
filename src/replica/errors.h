// Released programs include this path.
#pragma once

#include "src/replication/replica/errors.h"  // IWYU pragma: export
