#include "sim/sites/machine.h"

#include <optional>
#include <utility>

#include "sim/objects/caller.h"
#include "src/base/log.h"
#include "src/cluster/member/member_options.h"
#include "src/env/sim/loops.h"
#include "src/net/tls/network.h"
#include "src/operations/backups/transfer/save.h"
#include "src/operations/backups/wiring/access.h"
#include "src/operations/backups/wiring/own_cluster.h"
#include "src/operations/offline/lone_member.h"
#include "src/operations/offline/outside_data.h"
#include "src/operations/sites/switch.h"
#include "src/operations/status/host_monitor.h"
#include "src/program/cli/command_line.h"
#include "src/program/cli/services.h"
#include "src/program/server/server.h"

namespace cairn::sim::sites {
namespace {

// The usual size would take most of a run's time.
constexpr uint64_t kSegmentBytes = 256 << 10;

// A service of the simulator's own, which gets what the others get.
class Guest final : public frontend::Running {
 public:
  explicit Guest(const frontend::Process& process)
      : host_(process.host),
        files_(process.env.files),
        cluster_(process),
        worker_(process.env.executor.NewWorker("backup-by-hand", env::Priority::kOrdinary)) {}
  ~Guest() override { cluster_.Stop(); }

  void Describe(cairnpb::Vitals*) const override {}
  member::HostView& host() const { return host_; }
  void Save() {
    const auto save = [this] {
      const auto repository = backup::Access{kRepository}.Open(
          files_, backup::Repository::Mode::kOpen, [this] { return cluster_.stops(); });
      if (repository.ok()) (void)backup::Save(cluster_, **repository, {});
    };
    worker_->Run(save, nullptr);
  }

 private:
  member::HostView& host_;
  env::FileSystem& files_;
  backup::OwnCluster cluster_;
  const std::unique_ptr<env::Worker> worker_;
};

}  // namespace

// The steps of src/program/cli/main.cc, without those that ask the other members first.
class Machine::Life {
 public:
  Life(Machine& machine, env::sim::Process& process)
      : machine_(machine),
        process_(process),
        files_(machine.share_.Mount(process, machine.link)),
        env_{process, *files_, process.env().network},
        loops_(process),
        folder_(offline::RealFolder(kDataDir, "", kMemory)) {
    folder_.segment_bytes = kSegmentBytes;
  }

  void Begin() { boot_.emplace(Boot()).Start(); }
  Guest* guest() const { return server_ != nullptr ? guest_ : nullptr; }

 private:
  static constexpr uint64_t kMemory = 512 << 20;

  env::Routine<> Boot() {
    Status status = WriteSecrets();
    if (status.ok() && machine_.recovers()) {
      const env::Routine<Status> recovering = Recover();
      status = co_await recovering;
    }
    if (status.ok() && standby::IsSwitchOrdered(*files_, kDataDir)) {
      standby::SwitchParts parts{env_, folder_, offline::RecoverCommands(cli::AllServices())};
      if (!std::exchange(machine_.switches_, true)) machine_.on_switched();
      const env::Routine<Status> switching = standby::Switch(std::move(parts));
      status = co_await switching;
    }
    const env::Future<> turn = env::NextTurn(process_);
    co_await turn;
    if (status.ok()) machine_.switches_ = false;
    if (status.ok()) status = StartServer();
    if (!status.ok() && process_.alive())
      machine_.violations_.Report("start", machine_.plan_.name + ": " + status.message());
  }

  Status WriteSecrets() {
    if (Status s = env::ReplaceFile(*files_, "/secret", bucket::kSecret); !s.ok()) return s;
    return env::ReplaceFile(*files_, "/master.key", std::string(64, 'a'));
  }

  env::Routine<Status> Recover() {
    Result<offline::LoneMemberPlan> plan = offline::PlanLoneMember(env_, folder_);
    if (plan.status().code() == StatusCode::kFailedPrecondition && process_.alive()) {
      log::Info("sim: cannot recover", {{"refusal", plan.status()}});
      std::exchange(machine_.after_recovery_, nullptr)(false);
      co_return OkStatus();
    }
    if (!plan.ok()) co_return plan.status();
    plan->stores.commands = offline::RecoverCommands(cli::AllServices());
    plan->stores.skips_at = process_.UnixNanos();
    log::Info("sim: recovers", {{"plan", offline::Describe(*plan)}});
    const env::Future<Status> made;
    const auto making =
        offline::MakeLoneMember(env_, folder_, *plan, /*new_cluster=*/true, made.Setter());
    const Status outcome = co_await made;
    const env::Future<> turn = env::NextTurn(process_);
    co_await turn;
    if (!outcome.ok()) co_return outcome;
    machine_.on_recovered();
    std::exchange(machine_.after_recovery_, nullptr)(true);
    co_return outcome;
  }

  Result<config::Config> ReadConfig() {
    const Plan& plan = machine_.plan_;
    const std::string url = "=http://" + HostAddress(plan.number);
    std::vector<std::string> words = {"cairn",
                                      "server",
                                      "--name=" + plan.name,
                                      std::string("--data-dir=") + kDataDir,
                                      "--listen-peer-urls" + url + ":2380",
                                      "--initial-advertise-peer-urls" + url + ":2380",
                                      "--listen-client-urls" + url + ":2379",
                                      "--advertise-client-urls" + url + ":2379",
                                      "--listen-s3-urls" + url + ":9000",
                                      "--s3-initial-key=" + std::string(bucket::kAccessKey),
                                      "--s3-initial-secret-file=/secret",
                                      "--disk=/disk",
                                      "--data-loops=1"};
    if (plan.has_master_key) words.emplace_back("--master-key-file=/master.key");
    words.insert(words.end(), plan.flags.begin(), plan.flags.end());
    Result<cli::Request> request = cli::ReadCommandLine(words, {}, *files_);
    if (!request.ok()) return request.status();
    config::Config& config = request->config;
    config.real_path = env::NormalPath;
    config.memory_limit = kMemory;
    config.group_loops = 1;
    const auto start = [this](const frontend::Process& process) {
      auto guest = std::make_unique<Guest>(process);
      guest_ = guest.get();
      return Result<std::unique_ptr<frontend::Running>>(std::move(guest));
    };
    config.services.push_back(std::make_shared<frontend::Setup>(frontend::Setup{
        .add_store_kinds =
            [](member::HostOptions& host) { host.wal.segment_bytes = kSegmentBytes; },
        .start = start}));
    return std::move(config);
  }

  Status StartServer() {
    Result<config::Config> config = ReadConfig();
    if (!config.ok()) return config.status();
    network_ = *tls::Wrap(env_, {});
    const env::Env env{process_, *files_, *network_};
    monitor_.emplace(env, *network_, *config);
    const auto restart = [this] {
      if (std::exchange(stops_, true)) return;
      server_->Stop([this] { process_.Crash(env::sim::CrashKind::kProcess); });
    };
    const auto removed = [this] {
      machine_.violations_.Report("start", machine_.plan_.name + " takes itself for removed");
    };
    auto server = server::Server::Start(
        env, *network_, {&loops_}, *std::move(config), names_, *monitor_, [] {}, restart, removed,
        [] {});
    if (!server.ok()) return server.status();
    server_ = *std::move(server);
    return OkStatus();
  }

  Machine& machine_;
  env::sim::Process& process_;
  const std::unique_ptr<env::FileSystem> files_;
  const env::Env env_;
  env::sim::SimLoops loops_;
  offline::OfflineFolder folder_;
  logging::LogNames names_;
  std::unique_ptr<env::Network> network_;
  std::optional<status::HostMonitor> monitor_;
  Guest* guest_ = nullptr;
  bool stops_ = false;
  std::unique_ptr<server::Server> server_;
  std::optional<env::Routine<>> boot_;
};

std::string HostAddress(size_t machine) { return "192.0.2." + std::to_string(machine + 1); }

Machine::Machine(env::sim::World& world, Share& share, Violations& violations, Plan plan)
    : host_(world.AddHost(plan.name)),
      share_(share),
      violations_(violations),
      plan_(std::move(plan)) {}

Machine::~Machine() { host_.Kill(env::sim::CrashKind::kProcess); }

member::HostView* Machine::view() const {
  return life_ != nullptr && life_->guest() != nullptr ? &life_->guest()->host() : nullptr;
}

void Machine::Start() {
  if (holds_ > 0 || host_.observed() != nullptr) return;
  host_.Start([this](env::sim::Process&) { life_->Begin(); }).OnDeath([this] {
    life_.reset();
    on_ended();
    // The answers of this run arrive before the next one can have another era.
    host_.world().After(env::milliseconds(100), [this] { Start(); });
  });
  life_ = std::make_unique<Life>(*this, *host_.process());
}

void Machine::Release() {
  --holds_;
  host_.world().After(env::milliseconds(100), [this] { Start(); });
}

void Machine::SaveByHand() {
  if (view() != nullptr) life_->guest()->Save();
}

}  // namespace cairn::sim::sites
