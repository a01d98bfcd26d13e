// Released programs include this path.
#pragma once

#include "src/net/transport/introduction_client.h"  // IWYU pragma: export
