// Released programs include this path.
#pragma once

#include "src/net/transport/log_limit.h"  // IWYU pragma: export
