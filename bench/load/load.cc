#include "bench/load/load.h"

#include "bench/load/calls.h"
#include "bench/load/watches.h"

namespace cairn::load {

std::unique_ptr<Load> MakeLoad(const env::Env& env, const Options& options) {
  if (options.workload == Workload::kWatch || options.workload == Workload::kIdleWatch) {
    return std::make_unique<Watches>(env, options);
  }
  if (options.workload == Workload::kOfService) return options.service_load->make(env, options);
  return std::make_unique<Calls>(env, options);
}

}  // namespace cairn::load
