// S3's part of the simulator: `./x sim --s3`.
#include "sim/workload.h"

#include <fmt/format.h>

#include "sim/s3/run.h"

namespace cairn::sim::bucket {
namespace {

constexpr base::MutationInfo kMutations[] = {
    {"clock-deletes-by-own-time", "a member deletes and forgets by its own clock"},
    {"clock-stamps-by-own-time", "a member stamps objects with its own clock"},
    {"objects-ack-before-tail", "a disk acknowledges an append before its successor has"},
    {"objects-append-not-synced", "a disk acknowledges an append without a sync"},
    {"objects-backup-ignored", "the trash is purged although a backup needs it"},
    {"objects-collector-after-restore", "a frozen store frees bytes"},
    {"objects-commit-after-release", "a session names bytes of an extent that it no longer holds"},
    {"objects-copy-not-checked", "a copy names bytes that have left the trash"},
    {"objects-delete-hits-newer-copy", "an order to delete a copy also hits its successor"},
    {"objects-expiry-not-judged-again", "a lifecycle rule deletes an object that has lost its tag"},
    {"objects-folder-not-synced", "an append is acknowledged before its file's name is durable"},
    {"objects-free-while-held", "the collector frees blocks of an extent that a session holds"},
    {"objects-list-repeats-prefix", "the next page of a list repeats a common prefix"},
    {"objects-other-owner-ignored", "an extent is freed when one of its owners drops it"},
    {"objects-record-appended-again", "a repeated record is appended a second time"},
    {"objects-repair-not-synced", "a repaired copy counts before it is durable"},
    {"objects-version-loses-bytes", "an object gives up its bytes although it stays as a version"},
    {"objects-version-not-promoted", "no version becomes the latest when the latest is removed"},
    {"s3-abandoned-write-lands", "a write is proposed although its client has left"},
    {"s3-event-overtakes-failed-one", "a key's next event is posted although the last has failed"},
    {"s3-events-trimmed-unconfirmed", "events leave the queue before the receiver confirms them"},
};

Settings SettingsOf(const RunOptions& options) {
  Random random(options.seed ^ 0x7333);
  return {.store = StoreSettings::Draw(random),
          .damage = random.Chance(0.6),
          .emptied_disk = random.Chance(0.5),
          .backup = random.Chance(0.5),
          .versions = random.Chance(0.5),
          .hang_in = OneOf<std::string_view>(random, {"", "", "puts", "copies"}),
          .wrong_clock = {.ahead = std::chrono::hours(24) * OneOf(random, {0, 0, 365, -365})}};
}

void Adapt(RunOptions* o) {
  Random random(o->seed ^ 0x733361);
  o->clients = random.Between(3, 6);
  o->keys = random.Between(4, 9);
  AdaptToStore(o, random);
  // A hang does harm only while the other members work.
  if (!SettingsOf(*o).hang_in.empty()) o->fault_gap_max = env::seconds(8);
  // A jump would correct it.
  if (SettingsOf(*o).wrong_clock.exists()) o->fault_on[static_cast<int>(Fault::kClockJump)] = false;
}

std::string Describe(const RunOptions& options) {
  const Settings s = SettingsOf(options);
  const env::Duration ms = env::milliseconds(1);
  return fmt::format("trash {} ms, repair after {} ms, seal after {} ms, {} MiB{}{}{}{}{}{}{}",
                     s.store.trash_time / ms, s.store.repair_after / ms, s.store.seal_after / ms,
                     s.store.memory_bytes >> 20, s.damage ? ", damaged copies" : "",
                     s.emptied_disk ? ", an emptied disk" : "", s.backup ? ", a backup" : "",
                     s.versions ? ", versions" : "", s.hang_in.empty() ? "" : ", hangs in ",
                     s.hang_in, s.wrong_clock.exists() ? ", a wrong clock" : "");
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
