// The standby's part of the simulator: `./x sim --sites`.
#include "sim/workload.h"

#include <fmt/format.h>

#include "sim/sites/run.h"

namespace cairn::sim::sites {
namespace {

constexpr base::MutationInfo kMutations[] = {
    {"site-only-leader-looks", "only the leader looks whether another site has taken over"},
    {"site-passes-over-rival", "a forced promotion ignores the newer backups of a recovered site"},
    {"site-recovery-lifts-fence", "a recovered cluster forgets its role, and takes writes"},
    {"site-resume-needs-repository", "only the repository can take an unannounced hand-over back"},
    {"site-takes-over-before-bytes", "a promotion goes on without its bytes, and does not say so"},
    {"site-takes-over-without-quorum", "a promotion does not wait for a majority of each store"},
    {"site-verdict-by-plain-write", "marks that are written once rely on a conditional write"},
};

Settings SettingsOf(const RunOptions& options) {
  Random random(options.seed ^ 0x7369746573);
  Settings settings;
  settings.second_members = OneOf<size_t>(random, {1, 3, 3});
  settings.backup_every_seconds = OneOf(random, {2, 3, 5, 20});
  settings.prunes = random.Chance(0.3);
  settings.named_copies = OneOf<uint32_t>(random, {1, 3});
  const bool encrypts = random.Chance(0.4);
  settings.has_master_key = {encrypts, encrypts && random.Chance(0.7)};
  settings.second_has_own_setting = random.Chance(0.5);
  settings.remembers_missing_names = random.Chance(0.5);
  settings.has_locks = random.Chance(0.4);
  settings.latency = env::milliseconds(OneOf(random, {0, 0, 2, 10}));
  settings.write_time = env::milliseconds(OneOf(random, {0, 20, 300}));
  for (size_t i = 0; i < kMishapNames.size(); ++i) {
    const auto mishap = static_cast<Mishap>(i);
    const bool common =
        mishap == Mishap::kAway || mishap == Mishap::kMajorityLost || mishap == Mishap::kRot;
    if (random.Chance(common ? 0.4 : 0.25)) settings.mishaps.push_back(mishap);
  }
  settings.mistakes = OneOf(random, {0.0, 0.1, 0.3});
  settings.forces = OneOf(random, {0.1, 0.3, 0.7});
  settings.patience = env::seconds(OneOf(random, {1, 4, 10}));
  for (uint32_t* hot : {&settings.hot_roles, &settings.hot_phases}) {
    for (int bit = 0; bit < 8; ++bit) *hot |= random.Chance(0.25) ? 1u << bit : 0;
  }
  settings.orders_at_changes = OneOf(random, {0.0, 0.3, 0.9});
  return settings;
}

// The other simulators test Raft on bad links and disks. Here that would only cost time.
void Adapt(RunOptions* o) {
  Random random(o->seed ^ 0x73697465);
  o->members = OneOf<size_t>(random, {1, 3, 3});
  o->safety_phase = env::seconds(random.Between(20, 45));
  o->heartbeat = env::milliseconds(200);
  o->election = env::seconds(1);
  o->world = {};
  o->world.network.split_chance = o->world.network.short_write_chance = 0.02;
  o->link = {};
  o->rolling_upgrade = o->leader_leases = false;
  o->pre_vote = o->check_quorum = true;
  o->fault_gap_max = env::seconds(OneOf(random, {6, 12, 25}));
  for (int i = 0; i < kFaults; ++i)
    o->fault_on[i] = i <= static_cast<int>(Fault::kIsolate) && random.Chance(0.2);
  if (!o->AnyFault()) o->fault_on[static_cast<int>(Fault::kKill)] = true;
}

std::string Describe(const RunOptions& options) {
  const Settings s = SettingsOf(options);
  std::string text = fmt::format(
      "a second site of {}, backups every {} s, {} copies of the named store, master keys "
      "{:d}{:d}, "
      "mistakes {}, forces {}; the repository{}{}; mishaps:",
      s.second_members, s.backup_every_seconds, s.named_copies, s.has_master_key[0],
      s.has_master_key[1], s.mistakes, s.forces, s.has_locks ? " has locks" : " has no locks",
      s.remembers_missing_names ? " and remembers missing names" : "");
  for (const Mishap mishap : s.mishaps)
    text += fmt::format(" {}", kMishapNames[static_cast<size_t>(mishap)]);
  return text;
}

RunResult RunSeed(const RunOptions& options, bool log) {
  return RunSites(options, SettingsOf(options), log);
}

constexpr Workload kWorkload{
    .name = "sites",
    .help = "two clusters and their repository, with switches between them",
    .adapt = Adapt,
    .describe = Describe,
    .run = RunSeed,
    .runs_for_coverage = 200,
    .mutations = kMutations};
const bool kAdded = AddWorkload(kWorkload);

}  // namespace
}  // namespace cairn::sim::sites
