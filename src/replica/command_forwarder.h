// Released programs include this path.
#pragma once

#include "src/replication/replica/command_forwarder.h"  // IWYU pragma: export
