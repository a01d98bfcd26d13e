// Released programs include this path.
#pragma once

#include "src/net/transport/send_queue.h"  // IWYU pragma: export
