// Released programs include this path.
#pragma once

#include "src/replication/snapshot/incoming_folder.h"  // IWYU pragma: export
