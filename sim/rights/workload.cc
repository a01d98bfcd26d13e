// The users' part of the simulator: `./x sim --rights`.
#include "sim/workload.h"

#include "sim/objects/store_run.h"
#include "sim/rights/run.h"

namespace cairn::sim::rights {
namespace {

constexpr base::MutationInfo kMutations[] = {
    {"new-store-begins-open", "a store of a closed cluster serves before it has the users"},
    {"revocation-answered-early", "a change of users is answered before all stores have it"},
};

void Adapt(RunOptions* o) {
  Random random(o->seed ^ 0x726967);
  bucket::AdaptToStore(o, random);
  o->heartbeat = env::milliseconds(80);
  o->election = o->heartbeat * OneOf(random, {5, 8});
  o->scrub_bytes_per_second = 0;
  o->window_bytes = std::max<size_t>(o->window_bytes, 16 << 10);
  // Damage is left to the simulators of the single services. Tokens need the clocks.
  for (const Fault fault : {Fault::kDamageStore, Fault::kDamageLog, Fault::kClockJump})
    o->fault_on[static_cast<int>(fault)] = false;
}

constexpr Workload kWorkload{
    .name = "rights",
    .help = "all services of a closed cluster, whose user loses its rights",
    .adapt = Adapt,
    .describe = [](const RunOptions&) { return std::string("closed"); },
    .run = RunRights,
    .runs_for_coverage = 10,
    .mutations = kMutations};
const bool kAdded = AddWorkload(kWorkload);

}  // namespace
}  // namespace cairn::sim::rights
