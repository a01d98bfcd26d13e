// Kills, pauses and cuts in clusters of two machines and a witness, each with two stores.
// CAIRN_WITNESS_SEEDS=A..B chooses other seeds, and 1..20 makes 1,000 faults.
#include <gtest/gtest.h>

#include <cstdio>
#include <cstdlib>
#include <string>

#include "src/cluster/witness/pair_harness.h"

namespace cairn::witness::faults_sim_test {
namespace {

using env::sim::CrashKind;

constexpr int kFaultsOfASeed = 50;

// Strikes one machine, or one of its links. False: it is down already.
bool Strike(Pair& pair, size_t victim) {
  Random& random = pair.world_.random();
  env::sim::Process* process = pair.hosts_[victim]->process();
  if (process == nullptr || process->paused()) return false;
  const CrashKind kind = random.Chance(0.5) ? CrashKind::kProcess : CrashKind::kPower;
  const env::sim::Host& other = *pair.hosts_[(victim + random.Between(1, 2)) % Pair::kMembers];
  switch (random.Below(6)) {
    case 0:  // in the middle of a write, if one comes
      process->CrashAtFileOperation(random.Between(1, 3), kind);
      pair.Until(env::milliseconds(500), [&] { return pair.hosts_[victim]->process() == nullptr; });
      [[fallthrough]];
    case 1:
      pair.Kill(victim, kind);
      break;
    case 2:
      process->Pause();
      break;
    case 3:
      process->Suspend();
      break;
    case 4:
      pair.Cut(victim);
      break;
    default:
      pair.world_.network().Block(*pair.hosts_[victim], other);
      if (random.Chance(0.7)) pair.world_.network().Block(other, *pair.hosts_[victim]);
  }
  return true;
}

// More faults, and machines that return in any order. Returns the number of faults.
int Storm(Pair& pair, int most) {
  Random& random = pair.world_.random();
  int faults = 0;
  while (faults < most && random.Chance(0.7)) {
    faults += Strike(pair, random.Below(Pair::kMembers));
    if (random.Chance(0.4)) pair.world_.network().HealAll();
    for (size_t i = 0; i < Pair::kMembers; ++i) {
      if (random.Chance(0.4)) pair.Revive(i);
    }
    pair.world_.RunFor(env::milliseconds(1) + env::sim::Upto(random, env::seconds(2)));
  }
  return faults;
}

void RunSeed(uint64_t seed, size_t* acknowledged) {
  replica::Settings settings;
  settings.ticks_per_heartbeat = 2;  // fewer events
  settings.leader_leases = seed % 3 == 0;
  Pair pair(seed, settings);
  ASSERT_TRUE(pair.BecomesWhole());
  pair.CreateStore(0, "second");
  for (int faults = 0; faults < kFaultsOfASeed;) {
    ASSERT_TRUE(pair.BecomesWhole());
    faults += Strike(pair, pair.world_.random().Below(Pair::kMembers));
    ASSERT_TRUE(pair.Writes(env::seconds(10))) << "a single fault has stopped the cluster";
    if (pair.world_.random().Chance(0.1)) pair.UseWitnessLog("empty" + std::to_string(faults));
    faults += Storm(pair, kFaultsOfASeed - faults);
    pair.Heal();
  }
  ASSERT_TRUE(pair.BecomesWhole());
  *acknowledged += pair.ExpectNothingLost();
}

TEST(WitnessFaults, NothingIsLostAndThereIsOneWriter) {
  uint64_t first = 1, last = 3;
  if (const char* seeds = std::getenv("CAIRN_WITNESS_SEEDS")) {
    char* end = nullptr;
    first = last = std::strtoull(seeds, &end, 10);
    if (std::string_view(end).starts_with("..")) last = std::strtoull(end + 2, nullptr, 10);
  }
  size_t acknowledged = 0, faults = 0;
  for (uint64_t seed = first; seed <= last && !HasFailure(); ++seed) {
    SCOPED_TRACE("replay: CAIRN_WITNESS_SEEDS=" + std::to_string(seed) + " witness_test");
    RunSeed(seed, &acknowledged);
    faults += kFaultsOfASeed;
  }
  std::printf("%zu faults, %zu acknowledged writes\n", faults, acknowledged);
  EXPECT_GT(acknowledged, 5 * faults);
}

}  // namespace
}  // namespace cairn::witness::faults_sim_test
