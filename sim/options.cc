#include "sim/options.h"

#include <fmt/format.h>

#include <algorithm>

#include "sim/workload.h"

namespace cairn::sim {

using env::Duration;
using env::microseconds;
using env::milliseconds;
using env::seconds;

const char* FaultName(Fault fault) {
  static constexpr const char* kNames[kFaults] = {
      "kill",           "power-loss", "crash-at-file-op", "crash-at-task",
      "all-power-loss", "pause",      "isolate",          "split",
      "one-way",        "reset",      "slow-disk",        "clock-jump",
      "disk-full",      "sync-error", "suspend",          "clock-drift",
      "disk-stall",     "transfer",   "planned-stop",     "members",
      "damage-store",   "damage-log", "read-errors",      "disk-nearly-full"};
  return kNames[static_cast<int>(fault)];
}

const char* DamageName(Damage damage) {
  static constexpr const char* kNames[kDamages] = {
      "store-file-lost", "store-folder-lost", "store-bits",   "store-block",
      "log-folder-lost", "log-identity-lost", "segment-lost", "log-byte",
      "log-stretch",     "log-block",         "all-lost"};
  return kNames[static_cast<int>(damage)];
}

// The slowest clock runs at (1 - drift) times the speed of the fastest: (1 - x) / (1 + x) = 1 -
// drift.
int64_t RunOptions::clock_drift_ppm_max() const {
  return int64_t{lease_drift_percent} * 1'000'000 / (200 - lease_drift_percent) - 1;
}

bool RunOptions::AnyFault() const {
  for (const bool on : fault_on) {
    if (on) return true;
  }
  return false;
}

namespace {

void DrawWorld(Random& random, RunOptions* o) {
  env::sim::NetworkOptions& net = o->world.network;
  net.latency_min = microseconds(OneOf(random, {10, 50, 500}));
  net.latency_max = net.latency_min + microseconds(OneOf(random, {50, 500, 5000, 20000}));
  net.spike_chance = OneOf(random, {0.0, 0.0, 0.01, 0.1});
  net.spike_max = milliseconds(OneOf(random, {20, 100, 400}));
  net.split_chance = OneOf(random, {0.0, 0.1, 0.5});
  net.short_write_chance = OneOf(random, {0.0, 0.1, 0.3});
  net.buffer_bytes = OneOf<size_t>(random, {8 << 10, 64 << 10, 1 << 20});
  net.bytes_per_second = OneOf<uint64_t>(random, {0, 0, 2 << 20, 50 << 20});
  env::sim::DiskOptions& disk = o->world.disk;
  disk.sync_min = microseconds(OneOf(random, {50, 100, 1000}));
  disk.sync_max = disk.sync_min * OneOf(random, {2, 10, 30});
  disk.writeback_chance = OneOf(random, {0.0, 0.25, 0.75});
  o->world.task_time = microseconds(OneOf(random, {1, 5}));
  o->world.turn_time_max = microseconds(OneOf(random, {5, 50, 300}));
  // So slow that these loads make a store busy, and that slices and turns end by the clock.
  if (o->seed % 4 == 3) o->world.step_time = microseconds(50);
}

void DrawMember(Random& random, RunOptions* o) {
  // Heartbeats must not be faster than the network can carry, as in a sensible configuration.
  o->heartbeat = std::max<Duration>(milliseconds(OneOf(random, {20, 50, 100})),
                                    3 * o->world.network.latency_max);
  o->election = o->heartbeat * static_cast<int>(random.Between(5, 10));
  // Delays are either frequent and short, or rare and long. Frequent long delays hold up everything
  // after them, and no leader would last.
  env::sim::NetworkOptions& net = o->world.network;
  if (net.spike_chance > 0.05) net.spike_max = std::min<Duration>(net.spike_max, o->election / 3);
  o->pre_vote = !random.Chance(0.2);
  o->check_quorum = !random.Chance(0.2);
  o->segment_bytes = OneOf<uint64_t>(random, {64 << 10, 128 << 10, 1 << 20});
  o->inline_sync_bytes = OneOf<size_t>(random, {0, 512, 64 << 10});
  o->window_bytes = OneOf<size_t>(random, {4 << 10, 16 << 10, 1 << 20});
  o->max_log_ahead_bytes = OneOf<uint64_t>(random, {16 << 10, 64 << 10, 1 << 20});
  o->least_cut_entries = OneOf<uint64_t>(random, {1, 20, 100});
  // In half of the runs, a member that falls behind a durable point needs a snapshot.
  o->max_log_behind_bytes = OneOf<uint64_t>(random, {0, 0, 256 << 10, 1 << 30});
  o->snapshot_piece_bytes = OneOf<uint32_t>(random, {300, 4096, 65536});
  o->max_append_bytes = OneOf<size_t>(random, {64, 1024, 64 << 10});
  o->max_inflight_messages = OneOf<uint32_t>(random, {1, 4, 64});
  o->max_cache_bytes = OneOf<size_t>(random, {512, 16 << 10, 1 << 20});
  o->max_uncommitted_bytes = OneOf<size_t>(random, {4 << 10, 1 << 20});
  o->scrub_bytes_per_second = OneOf<uint64_t>(random, {0, 20'000, 500'000});
  o->value_bytes_max = OneOf<size_t>(random, {40, 300, 3000});
  o->apply_slice_keys = OneOf<size_t>(random, {1, 2, 256});
}

void DrawFaults(Random& random, RunOptions* o) {
  if (random.Chance(0.5)) o->link.lose = OneOf(random, {0.001, 0.02, 0.1});
  if (random.Chance(0.5)) o->link.duplicate = OneOf(random, {0.01, 0.1});
  if (random.Chance(0.5)) o->link.delay = OneOf(random, {0.01, 0.1, 0.3});
  // Delays are either frequent and short, or rare and long.
  o->link.max_delay = o->link.delay > 0.05 ? o->election / 2 : o->election * OneOf(random, {1, 4});
  constexpr int kCommon = static_cast<int>(Fault::kReadErrors);
  for (int i = 0; i < kCommon; ++i) o->fault_on[i] = random.Chance(0.4);
  if (random.Chance(0.6)) o->fault_on[static_cast<int>(Fault::kDiskFull)] = false;
  if (random.Chance(0.6)) o->fault_on[static_cast<int>(Fault::kSyncError)] = false;
  if (!o->AnyFault()) o->fault_on[random.Below(kCommon)] = true;
  // Leaves enough time between faults to elect a leader.
  o->fault_gap_max =
      std::max<Duration>(milliseconds(OneOf(random, {400, 1000, 3000})), 2 * o->election);
  o->fault_length_max = milliseconds(OneOf(random, {300, 1000, 3000}));
}

// Only faults that can separate permissions from what they are about: members that lag behind, stop
// or forget what they had in memory. The other runs have the rest.
void DrawUsers(uint64_t seed, RunOptions* o) {
  Random random(seed ^ 0x75736572);
  o->with_users = true;
  o->members = 3;
  o->clients = random.Between(2, 4);
  o->safety_phase = milliseconds(random.Between(3000, 6000));
  o->think_time_max = milliseconds(OneOf(random, {10, 40}));
  o->change_gap_max = milliseconds(OneOf(random, {30, 100, 300}));
  o->token_life = milliseconds(OneOf(random, {1000, 2500, 300'000}));
  o->rolling_upgrade = false;
  for (bool& on : o->fault_on) on = false;
  for (const Fault fault :
       {Fault::kKill, Fault::kPowerLoss, Fault::kCrashAtTask, Fault::kPause, Fault::kIsolate,
        Fault::kSplit, Fault::kOneWay, Fault::kReset, Fault::kSlowDisk, Fault::kTransfer}) {
    o->fault_on[static_cast<int>(fault)] = random.Chance(0.4);
  }
  o->fault_on[static_cast<int>(Fault::kClockJump)] = random.Chance(0.2);
  if (!o->AnyFault()) o->fault_on[static_cast<int>(Fault::kIsolate)] = true;
  o->connection_loops = random.Below(3);
}

}  // namespace

void AdaptToSessions(RunOptions* options, Random& random) {
  if (random.Chance(0.6)) options->members = 3;
  options->link.lose = std::min(options->link.lose, 0.02);
  options->link.delay = std::min(options->link.delay, 0.1);
  options->max_append_bytes = std::max<size_t>(options->max_append_bytes, 1024);
  options->rolling_upgrade = false;
  options->fault_on[static_cast<int>(Fault::kMembers)] = false;
}

void HalveFaults(RunOptions* options, Random& random) {
  for (bool& on : options->fault_on) on = on && random.Chance(0.5);
}

RunOptions DrawOptions(uint64_t seed, const Overrides& overrides) {
  Random random(seed ^ 0x5eed);
  RunOptions o;
  o.seed = seed;
  o.members = random.Chance(0.25) ? 5 : 3;
  o.clients = random.Between(3, 7);
  o.keys = random.Between(2, 8);
  o.watchers = random.Between(1, 4);
  o.safety_phase = milliseconds(random.Between(6000, 15000));
  o.think_time_max = milliseconds(OneOf(random, {10, 40, 150}));
  o.request_timeout = milliseconds(OneOf(random, {500, 1500, 4000}));
  DrawWorld(random, &o);
  DrawMember(random, &o);
  DrawFaults(random, &o);
  o.rolling_upgrade = random.Chance(0.33);
  o.lease_checkpoint = milliseconds(OneOf(random, {200, 200, 1000, 5000}));
  // Drawn last, so that older seeds keep their other options.
  o.leader_leases = o.check_quorum && random.Chance(0.5);
  o.lease_drift_percent = OneOf<uint32_t>(random, {10, 30, 60});
  o.leases_differ = o.leader_leases && random.Chance(0.4);
  o.fault_on[static_cast<int>(Fault::kReadErrors)] = random.Chance(0.25);
  o.fault_on[static_cast<int>(Fault::kDiskNearlyFull)] = random.Chance(0.2);
  if (overrides.with_users) DrawUsers(seed, &o);
  o.workload = overrides.workload;
  if (o.workload != nullptr) o.workload->adapt(&o);
  if (overrides.members) o.members = *overrides.members;
  if (overrides.clients) o.clients = *overrides.clients;
  if (overrides.group_loops) o.group_loops = *overrides.group_loops;
  if (o.group_loops > 1) o.connection_loops = 1 + seed % 2;
  if (overrides.safety_phase) o.safety_phase = *overrides.safety_phase;
  if (overrides.no_faults || overrides.only) {
    for (bool& on : o.fault_on) on = false;
    o.link = {};
  }
  if (overrides.only) o.fault_on[static_cast<int>(*overrides.only)] = true;
  if (o.fault_on[static_cast<int>(Fault::kMembers)]) {
    Random members(seed ^ 0x6d656d);
    o.spares = members.Between(1, 5);
    o.strict_reconfig = members.Chance(0.5);
  }
  return o;
}

std::string RunOptions::ToString() const {
  const auto ms = [](Duration d) { return static_cast<double>(d.count()) / 1e6; };
  std::string text = fmt::format(
      "{} members and {} spares{}, {} clients, {} watchers, {} keys, {:.1f} s; heartbeat {} ms, "
      "election {} "
      "ms{}{}{}; link {}-{} "
      "ms, lose {}, "
      "double {}, delay {}; sync {}-{} ms, inline {} B; segment {} KiB, window {} KiB, append {} "
      "B, cache {} B; "
      "faults:",
      members, spares, strict_reconfig ? "" : " (not strict)", clients, watchers, keys,
      ms(safety_phase) / 1e3, ms(heartbeat), ms(election), pre_vote ? "" : ", no pre-vote",
      check_quorum ? "" : ", no check-quorum",
      leader_leases ? fmt::format(", {}leases with {}% drift", leases_differ ? "some " : "",
                                  lease_drift_percent)
                    : "",
      ms(world.network.latency_min), ms(world.network.latency_max), link.lose, link.duplicate,
      link.delay, ms(world.disk.sync_min), ms(world.disk.sync_max), inline_sync_bytes,
      segment_bytes >> 10, window_bytes >> 10, max_append_bytes, max_cache_bytes);
  if (group_loops > 1 || with_users)
    text = fmt::format("{} group and {} connection loops; ", group_loops, connection_loops) + text;
  if (workload != nullptr) text = workload->describe(*this) + "; " + text;
  if (with_users) {
    text = fmt::format("tokens live for {} ms, changes every {} ms; ", ms(token_life),
                       ms(change_gap_max)) +
           text;
  }
  for (int i = 0; i < kFaults; ++i) {
    if (fault_on[i]) text += std::string(" ") + FaultName(static_cast<Fault>(i));
  }
  return text;
}

}  // namespace cairn::sim
