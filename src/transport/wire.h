// Released programs include this path.
#pragma once

#include "src/net/transport/wire.h"  // IWYU pragma: export
