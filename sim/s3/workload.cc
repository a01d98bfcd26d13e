// S3's part of the simulator: `./x sim --s3`.
#include "sim/workload.h"

#include <fmt/format.h>

#include <algorithm>

#include "sim/s3/run.h"

namespace cairn::sim::bucket {
namespace {

constexpr base::MutationInfo kMutations[] = {
    {"objects-ack-before-tail", "a disk acknowledges an append before its successor has"},
    {"objects-append-not-synced", "a disk acknowledges an append without a sync"},
    {"objects-backup-ignored", "the trash is purged although a backup needs it"},
    {"objects-collector-after-restore", "a frozen store frees bytes"},
    {"objects-commit-after-release", "a session names bytes of an extent that it no longer holds"},
    {"objects-copy-not-checked", "a copy names bytes that have left the trash"},
    {"objects-delete-hits-newer-copy", "an order to delete a copy also hits its successor"},
    {"objects-folder-not-synced", "an append is acknowledged before its file's name is durable"},
    {"objects-free-while-held", "the collector frees blocks of an extent that a session holds"},
    {"objects-list-repeats-prefix", "the next page of a list repeats a common prefix"},
    {"objects-other-owner-ignored", "an extent is freed when one of its owners drops it"},
    {"objects-repair-not-synced", "a repaired copy counts before it is durable"},
};

Settings SettingsOf(const RunOptions& options) {
  Random random(options.seed ^ 0x7333);
  return {.trash_time = env::milliseconds(OneOf(random, {100, 400, 2000})),
          .repair_after = env::milliseconds(OneOf(random, {1000, 3000})),
          .seal_after = env::milliseconds(OneOf(random, {700, 3000})),
          .memory_bytes = OneOf<size_t>(random, {1 << 20, 16 << 20}),
          .damage = random.Chance(0.6),
          .emptied_disk = random.Chance(0.5),
          .backup = random.Chance(0.5),
          .hang_in = OneOf<std::string_view>(random, {"", "", "puts", "copies"})};
}

void Adapt(RunOptions* o) {
  Random random(o->seed ^ 0x733361);
  o->clients = random.Between(3, 6);
  o->keys = random.Between(4, 9);
  if (random.Chance(0.6)) o->members = 3;
  o->think_time_max = env::milliseconds(OneOf(random, {20, 100}));
  // On worse links hardly any session would last.
  o->link.lose = std::min(o->link.lose, 0.02);
  o->link.delay = std::min(o->link.delay, 0.1);
  o->max_append_bytes = std::max<size_t>(o->max_append_bytes, 1024);
  o->max_uncommitted_bytes = 1 << 20;
  o->world.network.buffer_bytes = std::max<size_t>(o->world.network.buffer_bytes, 64 << 10);
  // Some faults must outlast a session, and the wait for a repair.
  o->fault_length_max = env::milliseconds(OneOf(random, {1000, 5000}));
  o->fault_gap_max = std::max(o->fault_gap_max, o->fault_length_max / 2);
  // A hang does harm only while the other members work.
  if (!SettingsOf(*o).hang_in.empty()) o->fault_gap_max = env::seconds(8);
  o->rolling_upgrade = false;
  o->fault_on[static_cast<int>(Fault::kMembers)] = false;
  for (bool& on : o->fault_on) on = on && random.Chance(0.5);
  o->fault_on[static_cast<int>(OneOf(random, {Fault::kIsolate, Fault::kPause}))] = true;
  o->fault_on[static_cast<int>(Fault::kPowerLoss)] = true;
}

std::string Describe(const RunOptions& options) {
  const Settings s = SettingsOf(options);
  const env::Duration ms = env::milliseconds(1);
  return fmt::format("trash {} ms, repair after {} ms, seal after {} ms, {} MiB{}{}{}{}{}",
                     s.trash_time / ms, s.repair_after / ms, s.seal_after / ms,
                     s.memory_bytes >> 20, s.damage ? ", damaged copies" : "",
                     s.emptied_disk ? ", an emptied disk" : "", s.backup ? ", a backup" : "",
                     s.hang_in.empty() ? "" : ", hangs in ", s.hang_in);
}

RunResult RunSeed(const RunOptions& options, bool log) {
  return RunS3(options, SettingsOf(options), log);
}

constexpr Workload kWorkload{.name = "s3",
                             .help = "S3's clients, with gateways, disks and the manager",
                             .adapt = Adapt,
                             .describe = Describe,
                             .run = RunSeed,
                             .runs_for_coverage = 10,
                             .mutations = kMutations};
const bool kAdded = AddWorkload(kWorkload);

}  // namespace
}  // namespace cairn::sim::bucket
