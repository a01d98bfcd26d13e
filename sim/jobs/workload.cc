// The simulator's runs with jobs: `./x sim --jobs` (docs/internals/testing.md).
#include "sim/workload.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>

#include "sim/jobs/workers.h"
#include "sim/objects/store_run.h"
#include "src/objects/catalog/commands.h"
#include "src/objects/catalog/records.h"
#include "src/services/jobs/api/api.h"
#include "src/services/jobs/planner/planner.h"
#include "src/services/jobs/records/records.h"
#include "src/services/jobs/wiring/hosted_planner.h"
#include "src/services/s3/wiring/hosted_gateway.h"

namespace cairn::sim::batch {
namespace {

constexpr base::MutationInfo kMutations[] = {
    {"jobs-binary-input-as-text", "a Parquet file is read as lines"},
    {"jobs-changed-folder-reused",
     "a task gets a folder whose modes or links the last one changed"},
    {"jobs-combined-files-lost", "a map gets only the first file of its split"},
    {"jobs-daemon-outlives-program", "a kept sandbox keeps the processes of its last program"},
    {"jobs-disk-deadlock", "jobs wait for each other's disk for ever"},
    {"jobs-failed-map-removes-others", "a failed map removes the file that its slot shares"},
    {"jobs-folder-shared-with-daemon", "a local task gets a folder in which a daemon still works"},
    {"jobs-line-lost-at-edge", "a line at the edge of a split belongs to neither side"},
    {"jobs-loser-counts", "the counters of a refused attempt are added"},
    {"jobs-memory-overbooked", "tasks are placed without regard to memory"},
    {"jobs-minimum-split-ignored", "a file is split below the job's minimum size"},
    {"jobs-mixed-map-runs", "reducers go on although a map's second run has another output"},
    {"jobs-output-before-end", "the output is published before all reduces are done"},
    {"jobs-packed-input-as-text", "a compressed file is read without unpacking"},
    {"jobs-share-a-sandbox", "a slot keeps its sandbox for another job"},
    {"jobs-two-attempts-accepted", "a second result of a task is accepted"},
    {"jobs-used-sandbox-kept", "a sandbox is kept although a program has left state in the kernel"},
    {"jobs-variables-of-last-attempt", "a map gets the variables of its slot's last map"},
    {"jobs-warning-lost", "a worker does not report the warnings of a task that succeeds"},
};

struct Settings {
  bucket::StoreSettings store;
  WorkerSettings workers;
  jobs::Buffers buffers;
  env::Duration silent_after;
};

Settings SettingsOf(const RunOptions& options) {
  Random random(options.seed ^ 0x6a6f62);
  Settings settings{.store = bucket::StoreSettings::Draw(random),
                    .workers = {.count = random.Between(2, 4),
                                .slots = OneOf<uint32_t>(random, {1, 3, 6}),
                                .fault_gap_max = env::milliseconds(OneOf(random, {1000, 3000})),
                                .step_chance = OneOf(random, {0.002, 0.01})},
                    .buffers = jobs::MakeRandomJob(random).buffers,
                    // Either this or the end of its session tells first that a worker is gone.
                    .silent_after = 2 * options.election + env::seconds(OneOf(random, {0, 3}))};
  settings.buffers.buffer_bytes = std::max<size_t>(settings.buffers.buffer_bytes, 50);
  if (random.Chance(0.4)) settings.buffers = {.sort_bytes = 1 << 20, .buffer_bytes = 32 << 10};
  return settings;
}

class JobsRun final : public bucket::StoreRun {
 public:
  JobsRun(const RunOptions& options, const Settings& settings)
      : StoreRun(
            options, settings.store,
            {"changed inputs", "damaged map files", "failed jobs", "faults of leaders",
             "faults of workers", "jobs", "jobs that skipped", "killed jobs", "refused reports",
             "repeated maps", "repeated reduces", "machine failures", "shipped files",
             "kept sandboxes", "attempts without room", "evictions", "preemptions"}),
        settings_(settings),
        shared_{options, violations_, counts_, settings.buffers},
        workers_(world_, shared_, settings.workers, std::bind_front(&JobsRun::Leader, this)) {
    Extend([](size_t, member::MemberOptions& member) { jobs::AddToStoreKind(member); },
           std::bind_front(&JobsRun::Serve, this));
  }

 private:
  struct Served {
    std::optional<jobs::HostedPlanner> planner;
    std::unique_ptr<s3::HostedGateway> gateway;
  };

  std::shared_ptr<void> Serve(size_t i, env::sim::Process& process, member::Host& host) {
    if (!process.alive()) return nullptr;
    s3::HostedGatewayOptions options;
    options.gateway.pin_after = settings_.store.trash_time / 2;
    // However many faults there are, a job must succeed once they have ended.
    options.gateway.own_paths = {jobs::ApiPath({.max_machine_failures = 100'000})};
    auto served = std::make_shared<Served>();
    served->gateway = NewGateway(i, process, host, NodeOptionsOf(i), options);
    served->gateway->node().Start();
    served->planner.emplace(served->gateway->node().host(),
                            jobs::PlannerOptions{.hold = options_.election * 3 / 4,
                                                 .grace = options_.election,
                                                 .silent_after = settings_.silent_after,
                                                 .slow_after = env::milliseconds(300),
                                                 .preempt_after = env::milliseconds(200)});
    served_[i] = served;
    return served;
  }

  env::sim::Host* Leader() {
    for (size_t i = 0; i < options_.members; ++i) {
      member::GroupMember* copy = cluster_.member(i, group_);
      if (copy != nullptr && copy->replica().leader() == cluster_.id(i)) return &cluster_.host(i);
    }
    return nullptr;
  }

  bool StartWorkers() {
    const objects::NodeOptions member = NodeOptionsOf(0);
    // With a member's name, a worker seems to be on that member's machine.
    if (!AwaitTokens(0, workers_.count())) return false;
    workers_.Start({.port = member.port, .session = member.session}, tokens_);
    return true;
  }

  bool AwaitOtherAccount() {
    catalogpb::Batch batch;
    catalogpb::Write& add = *batch.add_writes();
    add.mutable_caller()->set_is_operator(true);
    catalogpb::AccessKey& key = *add.mutable_add_access_key();
    key.set_id(std::string(kOtherKey));
    key.set_secret(std::string(bucket::kSecret));
    key.set_name("other");
    key.set_account("other");
    key.set_jobs(true);
    catalogpb::Write& create = *batch.add_writes();
    create.mutable_caller()->set_access_key(key.id());
    create.set_bucket(std::string(kOtherBucket));
    create.set_create_bucket(true);
    const auto made = [&](const bucket::Records&) {
      catalogpb::Bucket found;
      if (objects::CatalogRecords(store().store(), /*waits=*/true).FindBucket(kOtherBucket, &found))
        return true;
      Propose(objects::EncodeBatch(batch));
      return false;
    };
    return UntilRecords(patience(), made) || Stalls("liveness", "the second account is not made");
  }

  // Each leader counts from 0, so these are the most that one has done.
  void CountPlanning() {
    for (const auto& [i, weak] : served_) {
      const std::shared_ptr<Served> served = weak.lock();
      const jobs::Planner* planner = served ? served->planner->planner() : nullptr;
      if (planner == nullptr) continue;
      counts_["evictions"] = std::max<uint64_t>(counts_["evictions"], planner->counts().evictions);
      counts_["preemptions"] =
          std::max<uint64_t>(counts_["preemptions"], planner->counts().preemptions);
    }
  }

  void SetUp() override {
    catalogpb::AccessKey key;
    key.set_jobs(true);
    if (!AwaitStore(key) || !AwaitOtherAccount() || !StartWorkers()) return;
    for (size_t n = 0; n < options_.clients; ++n) {
      std::optional<Submitter>& user = submitters_.emplace_back();
      StartClient(world_.AddHost("c" + std::to_string(n)), user,
                  [this, &user, n](env::sim::Process& process) {
                    user.emplace(process, shared_, n % 2 == 1).Next();
                  });
    }
  }

  void UnderFaults() override {
    UntilRecords(options_.safety_phase, [this](const bucket::Records&) {
      CountPlanning();
      return false;
    });
  }

  void AfterFaults() override {
    if (ProgressPhase()) RestPhase();
  }

  bool ProgressPhase() {
    workers_.Heal();
    if (options_.seed % 3 == 0) {
      workers_.BreakLink();
    } else if (!BreakLink()) {
      return false;
    }
    for (std::optional<Submitter>& user : submitters_) user->Stop();
    const auto busy = [this] {
      return std::ranges::find_if(submitters_, [](const auto& user) { return !user->idle(); });
    };
    if (UntilRecords(patience(), [&](const bucket::Records&) {
          CountPlanning();
          return busy() == submitters_.end();
        })) {
      return true;
    }
    return Stalls("liveness", busy() == submitters_.end()
                                  ? "no member has all records"
                                  : "without faults, " + (*busy())->Describe());
  }

  // Ended jobs keep their logs for a day. After that, only objects may own bytes.
  void RestPhase() {
    std::string left;
    const auto no_files = [&](const bucket::Records&) {
      return (left = workers_.Leftover()).empty();
    };
    if (!UntilRecords(patience(), no_files)) return void(Stalls("rest", "a worker keeps " + left));
    std::chrono::hours skipped{0};
    const auto no_jobs = [&](const bucket::Records&) {
      // A job whose submission was given up ends only now, and is then kept too.
      skipped += std::chrono::hours(25);
      SetWallClocks(skipped);
      const Result<std::vector<jobspb::Job>> kept = jobs::ReadJobs(store().store());
      left = kept.ok() && !kept->empty() ? kept->front().ShortDebugString() : "";
      return kept.ok() && kept->empty();
    };
    if (!UntilRecords(patience(), no_jobs)) return void(Stalls("rest", "the store keeps " + left));
    AwaitRest([](const bucket::Records&) {});
  }

  const Settings settings_;
  Shared shared_;
  Workers workers_;
  std::map<size_t, std::weak_ptr<Served>> served_;
  std::deque<std::optional<Submitter>> submitters_;
};

void Adapt(RunOptions* o) {
  Random random(o->seed ^ 0x6a6f6273);
  o->clients = random.Between(5, 10);
  bucket::AdaptToStore(o, random);
  // A job takes many round trips, and workers have faults of their own.
  o->fault_gap_max *= 2;
}

std::string Describe(const RunOptions& options) {
  const Settings s = SettingsOf(options);
  const env::Duration ms = env::milliseconds(1);
  return fmt::format("{} workers with {} slots, silent after {} ms, buffers of {} bytes",
                     s.workers.count, s.workers.slots, s.silent_after / ms, s.buffers.buffer_bytes);
}

RunResult RunSeed(const RunOptions& options, bool log) {
  return JobsRun(options, SettingsOf(options)).Go(log);
}

constexpr Workload kWorkload{.name = "jobs",
                             .help = "random jobs, with gateways, the planner and workers",
                             .adapt = Adapt,
                             .describe = Describe,
                             .run = RunSeed,
                             .runs_for_coverage = 10,
                             .mutations = kMutations};
const bool kAdded = AddWorkload(kWorkload);

}  // namespace
}  // namespace cairn::sim::batch
