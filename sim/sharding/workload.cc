// The sharded stores' part of the simulator: `./x sim --sharding`.
#include "sim/workload.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>

#include "sim/sharding/run.h"

namespace cairn::sim::shard {
namespace {

constexpr base::MutationInfo kMutations[] = {
    {"shard-command-passes-lost-item", "a command applies although an item before it is missing"},
    {"shard-commit-after-horizon", "the root takes a commit whose parts were dropped"},
    {"shard-commit-ignores-lease",
     "the root takes a commit although a lease of its votes has ended"},
    {"shard-commit-ignores-users", "the root takes a commit although rights have changed"},
    {"shard-commit-passes-seal", "the root takes a commit with a part in a sealed shard"},
    {"shard-copy-skips-close", "a backup copies a shard without closing it"},
    {"shard-feed-forgotten-on-send", "the root forgets an item when it has sent it"},
    {"shard-import-loses-tombstones", "a new shard does not get the deletions of its history"},
    {"shard-import-passes-compaction", "an import goes on although its source was compacted"},
    {"shard-import-skips-requests", "a new shard does not get the request ids"},
    {"shard-item-of-any-term", "a root's entry counts in another term than its revision's"},
    {"shard-new-shard-skips-item", "a new shard misses the items between the seal and the switch"},
    {"shard-no-horizon", "the part of a dead gateway stays"},
    {"shard-old-lease-ends-nowhere", "a new leader of the root takes an old lease for unused"},
    {"shard-prepare-passes-lock", "a part is stored although it conflicts with another"},
    {"shard-read-at-newest", "a read over shards takes each at its newest revision"},
    {"shard-read-skips-feed", "a shard closes before it has its items"},
    {"shard-read-skips-gate", "a shard closes before the commands with tickets are applied"},
    {"shard-read-unconfirmed", "a deposed leader closes its shard"},
    {"shard-release-hits-next-try", "a late release drops the part of the next try"},
    {"shard-release-when-unknown", "a gateway releases its parts while the commit may still come"},
    {"shard-request-id-not-held", "a part does not hold its request id"},
    {"shard-revision-of-any-term", "a shard's command counts in another term than its ticket's"},
    {"shard-root-adopts-no-leases", "a plain store loses its leases when it becomes sharded"},
    {"shard-root-reuses-numbers", "a new leader of the root counts on from its last entry"},
    {"shard-root-unconfirmed", "a deposed leader of the root hands out revisions"},
    {"shard-sealed-closes", "a sealed shard closes"},
    {"shard-sealed-writes", "a sealed shard applies commands"},
    {"shard-switch-before-import", "the list changes before the new shards have all versions"},
    {"shard-ticket-passes-feed", "a ticket does not wait for the root's entries below it"},
    {"shard-watch-passes-quiet-shard", "a watch does not wait for a quiet shard"},
    {"shard-watch-resumes-at-now", "a watch skips what happened while it had no shard"},
    {"shard-write-joins-earlier-ticket",
     "a write takes a ticket that was asked for before it came"},
    {"shard-write-passes-lock", "a write changes a key that a part compares"},
};

Settings SettingsOf(const RunOptions& options) {
  Random random(options.seed ^ 0x7368617264);
  using enum Settings::Sharded;
  std::set<std::string> borders;
  for (uint64_t n = random.Below(4); n > 0; --n) borders.insert(AnyBorder(random));
  // Some bugs show only while a shard is quiet, so a run may lack most kinds of write.
  const auto weight = [&](uint64_t usual) {
    return OneOf<uint64_t>(random, {0, usual, usual, 4 * usual});
  };
  // Each piece waits for a sync. On the slowest disks, the smallest pieces would need minutes.
  const size_t least_piece = options.world.disk.sync_max > env::milliseconds(10) ? 2000 : 200;
  return {.split_at = {borders.begin(), borders.end()},
          .users = random.Chance(0.3),
          .weights = {weight(20), 20 + weight(30), 2 + weight(15), weight(4), weight(20), weight(8),
                      weight(1), 3},
          .piece_bytes = OneOf<size_t>(random, {least_piece, 2000, 20000}),
          .bulk_bytes = OneOf<uint64_t>(random, {0, 1 << 30}),
          .aim = OneOf(random, {0.002, 0.01}),
          .sharded = random.Chance(0.6)
                         ? kAtOnce
                         : OneOf(random, {kUnderFaults, kUnderFaults, kAfterFaults})};
}

void Adapt(RunOptions* o) {
  Random random(o->seed ^ 0x736861);
  AdaptToSessions(o, random);
  o->members = OneOf<size_t>(random, {3, 4, 5});  // some then have no copy of the root
  o->clients = random.Between(3, 6);
  o->watchers = random.Between(1, 2);
  o->safety_phase = env::milliseconds(random.Between(4000, 7000));
  o->think_time_max = env::milliseconds(OneOf(random, {10, 40, 150}));
  o->value_bytes_max = OneOf<size_t>(random, {10, 300});
  o->heartbeat = env::milliseconds(50);
  o->election = o->heartbeat * OneOf(random, {5, 8});
  o->fault_length_max = std::min(o->fault_length_max, 4 * o->election);
  o->scrub_bytes_per_second = 0;
  // A transaction takes a dozen hops, and its parts last half an election timeout.
  env::sim::NetworkOptions& network = o->world.network;
  network.latency_max = std::min<env::Duration>(network.latency_max, o->election / 100);
  network.latency_min = std::min(network.latency_min, network.latency_max);
  network.spike_max = std::min(network.spike_max, o->election / 3);
  network.buffer_bytes = std::max<size_t>(network.buffer_bytes, 64 << 10);
  o->window_bytes = std::max<size_t>(o->window_bytes, 16 << 10);
  o->max_uncommitted_bytes = 1 << 20;
  HalveFaults(o, random);
  o->fault_on[static_cast<int>(OneOf(random, {Fault::kIsolate, Fault::kTransfer}))] = true;
  // A group that moves has too few copies to survive the loss of one.
  for (const Fault fault : {Fault::kDamageStore, Fault::kDamageLog}) {
    o->fault_on[static_cast<int>(fault)] = false;
  }
}

std::string Describe(const RunOptions& options) {
  const Settings s = SettingsOf(options);
  return fmt::format("split at {}, weights {}, pieces of {} bytes{}{}", s.split_at, s.weights,
                     s.piece_bytes, s.users ? ", users" : "",
                     s.sharded == Settings::Sharded::kAtOnce ? "" : ", plain at first");
}

RunResult RunSeed(const RunOptions& options, bool log) {
  return RunSharded(options, SettingsOf(options), log);
}

constexpr Workload kWorkload{.name = "sharding",
                             .help = "a bank on a sharded store that is split, merged and moved",
                             .adapt = Adapt,
                             .describe = Describe,
                             .run = RunSeed,
                             .runs_for_coverage = 10,
                             .mutations = kMutations};
const bool kAdded = AddWorkload(kWorkload);

}  // namespace
}  // namespace cairn::sim::shard
