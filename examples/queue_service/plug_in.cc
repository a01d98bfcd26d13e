// Adds the service to the program. One in src/services has a line in src/program/cli/services.cc instead.
#include "examples/queue_service/queue.h"
#include "src/program/cli/services.h"

namespace cairn::queue {
namespace {

[[maybe_unused]] const bool kAdded = cli::AddService(AsService);

}  // namespace
}  // namespace cairn::queue
