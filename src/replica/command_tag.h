// Released programs include this path.
#pragma once

#include "src/replication/replica/command_tag.h"  // IWYU pragma: export
