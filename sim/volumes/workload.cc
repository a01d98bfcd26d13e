// The volumes' part of the simulator: `./x sim --volumes`.
#include "sim/workload.h"

#include <fmt/format.h>

#include <algorithm>

#include "sim/volumes/run.h"

namespace cairn::sim::volume {
namespace {

constexpr base::MutationInfo kMutations[] = {
    {"volumes-begin-ignores-upload", "a snapshot's changes include the parts of an upload"},
    {"volumes-begin-without-leader", "a member hands out its own head without asking the leader"},
    {"volumes-commit-passes-upload", "another commit applies while an upload is open"},
    {"volumes-compaction-passes-base", "a compaction goes beyond the base of an upload"},
    {"volumes-cut-stays-cached", "a block that was cut off stays in a program's cache"},
    {"volumes-cut-stays-shared", "a block that was cut off stays in the shared cache"},
    {"volumes-election-frees-lock", "a new leader grants the lock before its holder can report"},
    {"volumes-empty-turn-not-confirmed", "an early turn without changes succeeds at once"},
    {"volumes-history-by-wall-clock", "the leader's wall clock decides what is compacted"},
    {"volumes-idle-holder-loses-lock", "an open stream is no sign of life"},
    {"volumes-lock-not-handed-over", "a leader that steps down does not name the lock's holder"},
    {"volumes-lock-outlives-stream", "the lock is not freed when its holder's stream closes"},
    {"volumes-lock-trusted", "the base of a commit is not compared if its writer got the lock"},
    {"volumes-member-lags", "a member that lacks a snapshot answers from an older one"},
    {"volumes-missing-base-is-final", "a commit is refused while its pending base may still come"},
    {"volumes-no-abort", "a program goes on after an unknown outcome without an Abort"},
    {"volumes-no-comparison", "a commit applies although its base is not the head"},
    {"volumes-part-passes-undo", "a late part applies after the undo has begun"},
    {"volumes-patch-loses-range", "a patch loses its earlier ranges behind the new ones"},
    {"volumes-pin-not-written", "a pin does not reach the log"},
    {"volumes-repeated-write-refused",
     "a repeated commit is refused without a look at the history"},
    {"volumes-shared-block-too-new", "an old snapshot gets a newer block from the shared cache"},
    {"volumes-shared-chains-mixed", "the shared cache serves blocks of a replaced volume"},
    {"volumes-shared-state-trusted", "a member takes the shared cache's commit for one of its own"},
    {"volumes-tip-follows-by-revision",
     "the shared cache takes any later revision for a successor"},
    {"volumes-torn-slot-served", "a shared block is used without a look at its checksum"},
    {"volumes-turn-lacks-earlier-change",
     "an early turn has only the last pending change of a block"},
    {"volumes-undo-skips-key", "the undo of an upload leaves its patches"},
};

Settings SettingsOf(const RunOptions& options) {
  Random random(options.seed ^ 0x766f6c);
  return {.patch_bytes = OneOf<size_t>(random, {40, 150, 768}),
          .keep = env::milliseconds(OneOf(random, {300, 2000, 2000})),
          .lock_silence = env::milliseconds(OneOf(random, {300, 300, 800, 4000})),
          .moves = random.Chance(0.35)};
}

void Adapt(RunOptions* o) {
  Random random(o->seed ^ 0x766f6c61);
  AdaptToSessions(o, random);
  o->clients = random.Between(2, 5);
  o->keys = random.Between(6, 14);  // the most blocks
  o->think_time_max = env::milliseconds(OneOf(random, {30, 150}));
  // Slow links would leave only a few dozen commits.
  env::sim::NetworkOptions& network = o->world.network;
  network.latency_max = std::min<env::Duration>(network.latency_max, env::milliseconds(5));
  o->window_bytes = std::max<size_t>(o->window_bytes, 32 << 10);
  o->max_uncommitted_bytes = 1 << 20;
  network.buffer_bytes = std::max<size_t>(network.buffer_bytes, 64 << 10);
  HalveFaults(o, random);
  o->fault_on[static_cast<int>(OneOf(random, {Fault::kIsolate, Fault::kPause}))] = true;
  // A store that moves has too few copies to survive the loss of one.
  if (!SettingsOf(*o).moves) return;
  for (const Fault fault : {Fault::kDamageStore, Fault::kDamageLog})
    o->fault_on[static_cast<int>(fault)] = false;
}

std::string Describe(const RunOptions& options) {
  const Settings s = SettingsOf(options);
  const env::Duration ms = env::milliseconds(1);
  return fmt::format("patches of {} bytes, history of {} ms, silence of {} ms{}", s.patch_bytes,
                     s.keep / ms, s.lock_silence / ms, s.moves ? ", moves" : "");
}

RunResult RunSeed(const RunOptions& options, bool log) {
  return RunVolumes(options, SettingsOf(options), log);
}

constexpr Workload kWorkload{.name = "volumes",
                             .help = "programs with the real session of a volume",
                             .adapt = Adapt,
                             .describe = Describe,
                             .run = RunSeed,
                             .runs_for_coverage = 50,
                             .mutations = kMutations};
const bool kAdded = AddWorkload(kWorkload);

}  // namespace
}  // namespace cairn::sim::volume
