// ZooKeeper's part of the simulator: `./x sim --zookeeper`.
#include "sim/workload.h"

#include <fmt/format.h>

#include <algorithm>

#include "sim/zookeeper/run.h"

namespace cairn::sim::zk {
namespace {

constexpr base::MutationInfo kMutations[] = {
    {"zk-attach-without-tag", "the old connection of a session that has moved can still write"},
    {"zk-batch-shares-revision", "the requests of one command share a revision"},
    {"zk-event-after-reply", "an event comes after a reply that shows the change"},
    {"zk-expiry-keeps-counters", "the end of a session leaves the counters of parents unchanged"},
    {"zk-ping-without-leader", "a member answers a session that the leader has not confirmed"},
    {"zk-read-without-leader", "a linearizable read of a node does not ask the leader"},
};

Random RandomOf(const RunOptions& options) { return Random(options.seed ^ 0x7a6b); }

Settings DrawSettings(Random& random) {
  // With their margins, the first two timeouts are just below whole seconds, so no rounding hides a bug.
  return {.linearizable_reads = random.Chance(0.7),
          .session_timeout = env::milliseconds(OneOf(random, {1710, 2570, 3000}))};
}

Settings SettingsOf(const RunOptions& options) {
  Random random = RandomOf(options);
  return DrawSettings(random);
}

// Faults must often outlast a session. The time of a session assumes clocks of the same speed.
void Adapt(RunOptions* o) {
  Random random = RandomOf(*o);
  const Settings settings = DrawSettings(random);
  o->clients = random.Between(2, 3);
  AdaptToSessions(o, random);
  o->think_time_max = env::milliseconds(OneOf(random, {100, 400}));
  o->fault_length_max = settings.session_timeout * OneOf(random, {1, 3});
  o->fault_gap_max = std::max(o->fault_gap_max, o->fault_length_max);
  o->fault_on[static_cast<int>(Fault::kClockDrift)] = false;
  HalveFaults(o, random);
  o->fault_on[static_cast<int>(Fault::kIsolate)] = true;
}

std::string Describe(const RunOptions& options) {
  const Settings settings = SettingsOf(options);
  return fmt::format("sessions of {} ms, {} reads", settings.session_timeout / env::milliseconds(1),
                     settings.linearizable_reads ? "linearizable" : "session");
}

RunResult RunSeed(const RunOptions& options, bool log) {
  return RunZooKeeper(options, SettingsOf(options), log);
}

constexpr Workload kWorkload{.name = "zookeeper",
                             .help = "ZooKeeper's clients, with sessions, watches and recipes",
                             .adapt = Adapt,
                             .describe = Describe,
                             .run = RunSeed,
                             .runs_for_coverage = 10,
                             .mutations = kMutations};
const bool kAdded = AddWorkload(kWorkload);

}  // namespace
}  // namespace cairn::sim::zk
