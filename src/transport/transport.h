// Released programs include this path.
#pragma once

#include "src/net/transport/transport.h"  // IWYU pragma: export
