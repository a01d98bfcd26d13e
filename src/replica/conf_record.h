// Released programs include this path.
#pragma once

#include "src/replication/replica/conf_record.h"  // IWYU pragma: export
