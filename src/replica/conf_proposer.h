// Released programs include this path.
#pragma once

#include "src/replication/replica/conf_proposer.h"  // IWYU pragma: export
