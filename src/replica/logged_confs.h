// Released programs include this path.
#pragma once

#include "src/replication/replica/logged_confs.h"  // IWYU pragma: export
