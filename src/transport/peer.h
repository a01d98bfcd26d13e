// Released programs include this path.
#pragma once

#include "src/net/transport/peer.h"  // IWYU pragma: export
