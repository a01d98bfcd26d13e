// Released programs include this path.
#pragma once

#include "src/replication/snapshot/fetch.h"  // IWYU pragma: export
