// Released programs include this path.
#pragma once

#include "src/net/transport/outgoing.h"  // IWYU pragma: export
