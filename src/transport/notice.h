// Released programs include this path.
#pragma once

#include "src/net/transport/notice.h"  // IWYU pragma: export
