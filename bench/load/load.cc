#include "bench/load/load.h"

#include "bench/load/calls.h"
#include "bench/load/watches.h"
#include "bench/load/znodes.h"

namespace cairn::load {

std::unique_ptr<Load> MakeLoad(const env::Env& env, const Options& options) {
  if (options.workload == Workload::kWatch || options.workload == Workload::kIdleWatch) {
    return std::make_unique<Watches>(env, options);
  }
  if (options.workload == Workload::kZnodeCreate || options.workload == Workload::kZnodeSet ||
      options.workload == Workload::kZnodeGet) {
    return std::make_unique<Znodes>(env, options);
  }
  return std::make_unique<Calls>(env, options);
}

}  // namespace cairn::load
