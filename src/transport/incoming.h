// Released programs include this path.
#pragma once

#include "src/net/transport/incoming.h"  // IWYU pragma: export
