// The file system's part of the simulator: `./x sim --mount`.
#include "sim/workload.h"

#include <fmt/format.h>

#include "sim/mount/run.h"

namespace cairn::sim::fs {
namespace {

constexpr base::MutationInfo kMutations[] = {
    {"mount-ancestors-unlocked", "a directory moves without a look at its target's ancestors"},
    {"mount-blind-relocate", "the cleaner's copy replaces bytes that were written meanwhile"},
    {"mount-change-in-pause", "a mount takes a change after it has confirmed a pause"},
    {"mount-early-release", "a lock is released before the items that used it are applied"},
    {"mount-exit-forgets-loss", "a mount ends well although it has lost changes earlier"},
    {"mount-floor-ignored", "an item names a segment that the cleaner has given back"},
    {"mount-gate-open-early", "the kernel gets attributes before stale names and pages are gone"},
    {"mount-held-bytes-freed", "a segment is given back although a snapshot names it"},
    {"mount-hidden-mtime-cached", "the kernel may show an old mtime that only keeps its pages"},
    {"mount-item-applied-twice", "a repeated item is applied again"},
    {"mount-item-before-bytes", "an item is proposed before its bytes are stored"},
    {"mount-kernel-outlasts-lease", "the kernel may keep a listed file beyond the lease"},
    {"mount-lease-ignored", "a mount answers from its cache after its lease"},
    {"mount-locks-out-of-order", "a call keeps higher locks while it waits for a lower one"},
    {"mount-loss-not-reported", "fsync succeeds although a write was lost"},
    {"mount-loss-only-of-own-file", "fsync succeeds although a change of another file was lost"},
    {"mount-no-grace", "the first mount after an outage takes the locks of the others"},
    {"mount-old-release-accepted", "a release ends a later grant of the lock"},
    {"mount-pause-without-journal", "a mount confirms a pause before its changes are saved"},
    {"mount-pin-ignored", "an unlinked file is deleted while it is open elsewhere"},
    {"mount-prolonged-after-lease",
     "the kernel keeps long timeouts although the lease has run out"},
    {"mount-prolonged-name-forgotten", "the gate forgets a listed name before the kernel does"},
    {"mount-prune-forgets-older-snapshot", "a removed snapshot takes an older one's records along"},
    {"mount-read-overtakes-write", "a page that is read during a write keeps its old bytes"},
    {"mount-records-go-before-items", "a grant that overtakes a release hides unsaved changes"},
    {"mount-release-without-its-item", "a release is applied although its item was refused"},
    {"mount-replay-over-change", "a journal is replayed although its inodes have changed"},
    {"mount-revocation-not-resent", "a revocation is lost with its connection"},
    {"mount-revocation-waits-for-drop", "a release waits for the kernel to drop pages"},
    {"mount-session-unchecked", "items of a session that has ended are applied"},
    {"mount-size-not-stored", "the kernel keeps the old size of a file that has grown"},
    {"mount-snapshot-without-journal", "a snapshot lacks changes that a mount had accepted"},
    {"mount-take-ends-session", "a reader ends a lapsed session"},
    {"mount-write-after-lost-file-lock", "a program goes on writing under a lock that it has lost"},
};

Settings SettingsOf(const RunOptions& options) {
  using env::milliseconds;
  Random random(options.seed ^ 0x6673);
  Settings s{.store = bucket::StoreSettings::Draw(random)};
  s.gateway.lease = env::seconds(2);
  s.gateway.revoke_limit = env::seconds(OneOf(random, {3, 60, 60, 60}));
  s.gateway.request_timeout =
      std::max<env::Duration>(options.election * OneOf(random, {1, 4}) / 2, milliseconds(500));
  s.gateway.batch_items = OneOf<size_t>(random, {2, 256});
  s.gateway.inline_batch_bytes = OneOf<size_t>(random, {0, 40, 32 << 10});

  s.cleaner.tick = milliseconds(OneOf(random, {20, 100}));
  s.cleaner.request_timeout = env::seconds(2);
  s.cleaner.sweep_delay = milliseconds(OneOf(random, {20, 500}));
  s.cleaner.quiet = milliseconds(OneOf(random, {100, 1000}));
  s.cleaner.least_dead_bytes = 1;

  mount::ClientOptions& client = s.client;
  client.silence = milliseconds(OneOf(random, {200, 600}));
  client.interrupt_after = milliseconds(100);
  client.journal_delay = milliseconds(OneOf(random, {5, 100}));
  client.journal_bytes = OneOf<size_t>(random, {1000, 1 << 20});
  client.hold_gap = env::microseconds(OneOf(random, {0, 300, 3000}));
  client.exclusive_idle = milliseconds(OneOf(random, {100, 1000}));
  client.pin = milliseconds(OneOf(random, {100, 1000}));
  client.max_locks = OneOf<size_t>(random, {5, 1000, 1000});
  client.first_ask_ahead = 1;
  client.list_page = OneOf<uint32_t>(random, {2, 100});
  client.read_block_bytes = 100;
  client.read_ahead_blocks = 2;
  // Mostly off, because only unsaved changes can be lost or come too late.
  client.sync_close = random.Chance(0.1);

  s.habits = {.files = random.Between(1, 4),
              .directories = random.Between(1, 3),
              .changing = OneOf(random, {0.1, 0.3, 0.6}),
              .deeper = OneOf(random, {0.1, 0.5}),
              .locking = OneOf<uint64_t>(random, {0, 0, 2}),
              .period = options.think_time_max};
  s.programs = random.Between(1, 3);
  s.fault_gap_max = milliseconds(OneOf(random, {1500, 4000}));
  s.snapshots = OneOf<size_t>(random, {0, 0, 2, 5});
  if (random.Chance(0.5)) s.gateway.side_bytes = client.side_bytes = OneOf<size_t>(random, {1, 40});
  s.habits.dirsync = client.dirsync = random.Chance(0.15);
  s.habits.by_handle = OneOf(random, {0.0, 0.1, 0.3});
  // These names come first, so a listing that has to begin again repeats no others.
  if (random.Chance(0.5)) s.habits.stem = "0-stem-";
  client.recent_stems = OneOf<size_t>(random, {0, 100});
  client.max_prolonged = OneOf<size_t>(random, {4, 1000, 1000});
  return s;
}

void Adapt(RunOptions* o) {
  Random random(o->seed ^ 0x667361);
  o->clients = random.Between(2, 3);
  bucket::AdaptToStore(o, random);
  if (random.Chance(0.7)) o->members = 3;
  // Each handover of a lock takes two commits. Races need thousands, so most worlds are quick.
  if (random.Chance(0.9)) {
    o->world.network.latency_min = env::microseconds(10);
    o->world.network.latency_max = env::microseconds(OneOf(random, {60, 300}));
    o->world.network.spike_chance /= 10;
    o->world.disk.sync_min = env::microseconds(50);
    o->world.disk.sync_max = env::microseconds(OneOf(random, {100, 500}));
    o->link.lose = o->link.delay = 0;
  }
  o->safety_phase = env::seconds(8);
  o->think_time_max = env::milliseconds(OneOf(random, {170, 430}));
  // Most of the time must be left for work.
  o->fault_gap_max = std::max<env::Duration>(o->fault_gap_max, env::seconds(OneOf(random, {2, 8})));
  // The checkers read the stores' files.
  o->fault_on[static_cast<int>(Fault::kDamageStore)] = false;
  o->fault_on[static_cast<int>(Fault::kDamageLog)] = false;
}

std::string Describe(const RunOptions& options) {
  const Settings s = SettingsOf(options);
  return fmt::format("{} programs a mount, {} files, {}% changes, {} locks, inline up to {} bytes",
                     s.programs, s.habits.files, 100 * s.habits.changing, s.client.max_locks,
                     s.gateway.inline_batch_bytes);
}

RunResult RunSeed(const RunOptions& options, bool log) {
  return RunMounts(options, SettingsOf(options), log);
}

constexpr Workload kWorkload{.name = "mount",
                             .help = "mounts of a file system, each under a model of the kernel",
                             .adapt = Adapt,
                             .describe = Describe,
                             .run = RunSeed,
                             .runs_for_coverage = 20,
                             .mutations = kMutations};
const bool kAdded = AddWorkload(kWorkload);

}  // namespace
}  // namespace cairn::sim::fs
