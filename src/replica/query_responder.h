// Released programs include this path.
#pragma once

#include "src/replication/replica/query_responder.h"  // IWYU pragma: export
