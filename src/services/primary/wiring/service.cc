#include "src/services/primary/wiring/service.h"

namespace cairn::primary {

frontend::Service AsService() {
  return {.flags = {}, .commands = {RunCommand(), PairCommand()}, .configure = nullptr};
}

}  // namespace cairn::primary
