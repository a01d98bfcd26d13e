// What members do with repositories by themselves: backups on a schedule, and fetching the bytes
// after a restore. The commands are the program's.
#pragma once

#include "src/services/frontend/service.h"

namespace cairn::backup {

frontend::Service AsService();

}  // namespace cairn::backup
