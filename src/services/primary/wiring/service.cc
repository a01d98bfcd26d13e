#include "src/services/primary/wiring/service.h"

namespace cairn::primary {

frontend::Service AsService() { return {.commands = {RunCommand(), PairCommand()}}; }

}  // namespace cairn::primary
