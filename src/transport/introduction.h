// Released programs include this path.
#pragma once

#include "src/net/transport/introduction.h"  // IWYU pragma: export
