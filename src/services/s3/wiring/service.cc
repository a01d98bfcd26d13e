#include "src/services/s3/wiring/service.h"

#include <absl/strings/str_replace.h>

#include <algorithm>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "src/base/audit.h"
#include "src/cluster/member/host_view.h"
#include "src/cluster/monitor/background.h"
#include "src/cluster/monitor/page_files.h"
#include "src/cluster/monitor/words.h"
#include "src/net/tls/network.h"
#include "src/objects/backup/block_calls.h"
#include "src/services/common/config/values.h"
#include "src/services/s3/config/s3_flags.h"
#include "src/services/s3/wiring/calls.h"
#include "src/services/s3/wiring/console_calls.h"
#include "src/services/s3/wiring/hosted_gateway.h"
#include "src/services/s3/wiring/master_key.h"
#include "src/services/s3/wiring/objects_command.h"
#include "src/services/s3/wiring/operator_calls.h"
#include "src/services/s3/wiring/report.h"
#include "src/services/s3/wiring/restore_call.h"
#include "src/services/s3/wiring/webhook_report.h"

namespace cairn::s3 {
namespace {

using config::S3Config;

// The gateway's clients, the data port's and this member's own connections to others each get a
// third of the descriptors, less those for the disks' files.
size_t ConnectionsOfEach(const frontend::Budget& budget) {
  return std::max<size_t>(budget.connections * 7 / 24, 8);
}

size_t DataLoopsOf(const S3Config& s3, const frontend::Budget& budget) {
  return s3.data_loops.value_or(
      config::UsualDataLoops(s3.cores, budget.buffer_bytes, ConnectionsOfEach(budget)));
}

// For the first of `loops`.
tls::Limits TlsLimitsOf(const frontend::Budget& budget, size_t loops) {
  tls::Limits limits;
  limits.handshakes = std::clamp<size_t>(budget.connections / 16 / loops, 1, limits.handshakes);
  return limits;
}

objects::NodeOptions NodeOptionsOf(const S3Config& s3, const frontend::Process& process) {
  const frontend::Budget& budget = process.budget;
  objects::NodeOptions node{.self = process.self,
                            .name = process.name,
                            .zone = s3.zone,
                            .writes = process.config.writes_objects,
                            .loops = DataLoopsOf(s3, budget),
                            .disks = s3.disks,
                            .disk_copies = s3.disk_copies,
                            .mounts_folder = process.config.data_dir + "/member/disks",
                            .log_path = process.config.wal_dir,
                            .listen = s3.listen_data,
                            .advertise = s3.advertise_data};
  const tls::Limits limits = TlsLimitsOf(budget, node.loops);
  node.wrap = [settings = s3.data_tls, limits](const env::Env& env) {
    return tls::Wrap(env, settings, limits);
  };
  node.backup_loops = &process.loops;
  node.session.master_key_file = s3.master_key_file;
  node.manager.trash_time = s3.trash_time;
  node.manager.repair_after = s3.repair_after;
  node.manager.scrub_interval = s3.scrub_interval;
  if (s3.disks.empty()) return node;
  node.open_files = std::clamp<size_t>(budget.connections / 8 / s3.disks.size(), 4, 256);
  node.port.memory_bytes = budget.buffer_bytes / 5 * (s3.listen.empty() ? 5 : 3);
  node.port.max_connections = ConnectionsOfEach(budget);
  node.port.max_own_extents = std::min(node.port.max_own_extents, node.port.max_connections / 4);
  node.client.max_open_bytes =
      std::clamp<size_t>(budget.client_bytes, 4 << 20, node.client.max_open_bytes);
  node.session.never_alone = !process.config.witness_after.has_value();
  return node;
}

HostedGatewayOptions OptionsOf(const S3Config& s3, const frontend::Process& process) {
  HostedGatewayOptions options{.node = NodeOptionsOf(s3, process), .listen = s3.listen};
  options.wrap = [settings = s3.tls, limits = TlsLimitsOf(process.budget, options.node.loops),
                  own = s3.tls.cert_file != process.config.client_tls.cert_file](
                     const env::Env& env) -> Result<std::unique_ptr<env::Network>> {
    auto network = tls::Wrap(env, settings, limits);
    if (network.ok() || !own) return network;
    return Status(network.status().code(), absl::StrReplaceAll(network.status().message(),
                                                               {{"--cert-file", "--s3-cert-file"},
                                                                {"--key-file", "--s3-key-file"}}));
  };
  GatewayOptions& gateway = options.gateway;
  gateway.region = s3.region;
  gateway.domain = s3.domain;
  gateway.cors_origins = s3.cors_origins;
  gateway.trusted_proxies = s3.trusted_proxies;
  gateway.initial_key = s3.initial_key;
  gateway.initial_secret = s3.initial_secret;
  gateway.page_file = monitor::PageFile;
  gateway.lifecycle_day = s3.lifecycle_day;
  gateway.hash_workers = config::HashWorkersOfLoop(s3.cores, options.node.loops);
  gateway.max_connections = ConnectionsOfEach(process.budget);
  const frontend::Budget& budget = process.budget;
  // Writes of records need only a little of the service's part for clients.
  const size_t spare =
      budget.client_bytes - std::min(budget.client_bytes, options.node.client.max_open_bytes);
  gateway.memory_bytes = spare + (s3.listen.empty() ? 0 : budget.buffer_bytes / 5 * 2);
  gateway.pin_after = std::min(gateway.pin_after, s3.trash_time / 2);
  return options;
}

audit::Details DescribeWrite(std::string_view, std::string_view answer) {
  catalogpb::WriteReply reply;
  if (!reply.ParseFromString(std::string(answer)) || reply.outcome() == catalogpb::OK) return {};
  return {.error = catalogpb::Outcome_Name(reply.outcome())};
}

class RunningS3 final : public frontend::Running {
 public:
  RunningS3(const frontend::Process& process, std::unique_ptr<HostedGateway> hosted,
            const S3Config& s3)
      : cluster_(process.host.group().cluster().id()),
        has_disks_(!s3.disks.empty()),
        url_(s3.url),
        region_(s3.region),
        zone_(monitor::Printable(s3.zone)),
        hosted_(std::move(hosted)),
        calls_(process.env.executor, process.host, hosted_->node()),
        resume_checks_(process.objects.resume_checks),
        rotation_(process.env, hosted_->node(), s3.master_key_file,
                  has_disks_ || hosted_->has_gateway() || process.config.writes_objects),
        restore_(process.env.executor, hosted_->node(),
                 hosted_->has_gateway() || process.config.writes_objects) {}

  void Stop(env::Duration grace, env::Task done) override {
    hosted_->Shutdown(grace, std::move(done));
  }
  void OnSettings(const config::FlagValues& values) override {
    hosted_->node().SetTimes(*config::ParseDuration(values.Get("repair-after")),
                             *config::ParseDuration(values.Get("scrub-interval")));
  }
  void Describe(cairnpb::Vitals* vitals) const override {
    vitals->set_s3_url(url_);
    vitals->mutable_machine()->set_zone(zone_);
    background::JobReports jobs;
    if (hosted_->has_gateway()) {
      GatewayStats stats = hosted_->stats();
      AddGatewayRow(stats, vitals);
      jobs = std::move(stats.jobs);
    }
    hosted_->AddReports(&jobs);
    monitor::AddBackground(jobs, vitals);
    if (member::GroupMember* files = hosted_->node().store()) {
      *vitals->mutable_objects() = ReportOf(files->store(), cluster_);
      if (!files->versions().Allows(version::kFifth)) vitals->mutable_objects()->clear_old_tokens();
    }
    for (const std::string& disk : hosted_->node().unusable_disks())
      vitals->add_unusable_disks(monitor::Printable(disk));
  }
  void AddConsoleCalls(frontend::ConsoleCalls& calls) override {
    if (hosted_->has_gateway()) AddObjectCalls(*hosted_, region_, calls);
  }
  void AddMetrics(frontend::MetricsText* page) const override {
    if (hosted_->has_gateway()) AddGatewayMetrics(hosted_->stats(), page);
    if (has_disks_) AddPortMetrics(hosted_->node().counters(), page);
    if (member::GroupMember* files = hosted_->node().store()) {
      AddLedgerMetrics(ReportOf(files->store(), cluster_), page);
      AddWebhookMetrics(files->store(), page);
    }
  }
  std::vector<frontend::RootCall> RootCalls() override {
    std::vector<frontend::RootCall> all = calls_.All();
    std::ranges::find(all, calls::kWrite, &frontend::RootCall::path)->describe = DescribeWrite;
    auto& resume = std::ranges::find(all, calls::kResume, &frontend::RootCall::path)->handler;
    resume = [this, then = resume](std::string_view request, env::Time deadline,
                                   const frontend::RootCall::Answer& answer) {
      if (const Status allowed = HaveTenantsReclaimed(); !allowed.ok()) return answer(allowed);
      then(request, deadline, answer);
    };
    using Kind = objects::BlockCalls::Kind;
    for (const auto& [name, kind] :
         {std::pair("Hold", Kind::kHold), std::pair("List", Kind::kList),
          std::pair("Read", Kind::kRead), std::pair("Refill", Kind::kRefill)}) {
      all.push_back({std::string("/cairnpb.Blocks/") + name,
                     std::bind_front(&RunningS3::ServeBlocks, this, kind)});
    }
    all.push_back(rotation_.AsRootCall());
    all.push_back(restore_.AsRootCall());
    return all;
  }

 private:
  Status HaveTenantsReclaimed() const {
    for (const auto& check : resume_checks_) {
      if (Status s = check(); !s.ok()) return s;
    }
    return OkStatus();
  }
  void ServeBlocks(objects::BlockCalls::Kind kind, std::string_view request, env::Time,
                   frontend::RootCall::Answer answer) {
    objects::BlockCalls* blocks = hosted_->node().block_calls();
    if (blocks == nullptr) return answer(calls_.NotServing());
    blocks->Serve(kind, request, HaveTenantsReclaimed(), std::move(answer));
  }

  const ClusterId cluster_;
  const bool has_disks_;
  const std::string url_, region_, zone_;
  const std::unique_ptr<HostedGateway> hosted_;
  OperatorCalls calls_;
  const std::vector<std::function<Status()>>& resume_checks_;
  KeyRotation rotation_;
  RestoreCall restore_;
};

Result<std::unique_ptr<frontend::Running>> StartS3(const S3Config& s3,
                                                   const std::vector<OwnPath>& own_paths,
                                                   const frontend::Process& process) {
  const auto real_path = process.config.real_path;
  HostedGatewayOptions options = OptionsOf(s3, process);
  if (s3.default_disk) {
    options.node.disks = {config::PlaceDefaultDisk(process.env.files, process.config.data_dir)};
  }
  for (const std::string& disk : s3.disks) {
    const Status place = config::CheckDiskPlace(
        process.env.files, real_path(process.config.data_dir), real_path(disk));
    if (!place.ok()) return place;
  }
  if (Status s = CheckMasterKeyFile(process, options.node); !s.ok()) return s;
  options.gateway.own_paths = own_paths;
  options.pool = process.budget.pool;
  // Without a gateway, it only lends its part.
  if (!s3.disks.empty() && s3.listen.empty()) options.pool->Add("s3", options.gateway.memory_bytes);
  auto hosted = HostedGateway::Build(process.loops, process.host, std::move(options));
  if (!hosted.ok()) return hosted.status();
  process.objects = {(*hosted)->shared_node(), process.budget, s3.trash_time, {}};
  return std::unique_ptr<frontend::Running>(
      std::make_unique<RunningS3>(process, *std::move(hosted), s3));
}

Result<frontend::Setup> ConfigureS3(const std::vector<OwnPath>& own_paths, size_t cores,
                                    const config::FlagValues& values, config::TextOfFile text_of,
                                    config::Common* member) {
  auto s3 = config::ReadS3(values, member, member->writes_objects);
  if (!s3.ok()) return s3.status();
  s3->cores = cores;
  if (Status s = config::ReadInitialKey(values, text_of, &*s3); !s.ok()) return s;
  frontend::Setup setup{.add_store_kinds = objects::AddStoreKind,
                        .add_risks = AddRisksOfObjects,
                        .start = std::bind_front(StartS3, *s3, own_paths)};
  if (s3->disks.empty()) return setup;
  setup.weight = 1;
  setup.needs_buffers = true;
  setup.largest_request = 3 << 19;  // that of DeleteObjects, with 1,000 of the longest keys
  return setup;
}

}  // namespace

frontend::Service AsService(std::vector<OwnPath> own_paths, size_t cores) {
  static_assert(objects::kBackupHoldTime == std::chrono::hours(48), "the text below names it");
  const frontend::OutsideData bytes{
      .kind = objects::kStoreName,
      .after_backup =
          "The file has the names, but no bytes of objects and of the files of file systems.\n"
          "Those are on the disks, which keep deleted ones for 48 hours after a backup.\n"
          "To survive the loss of the disks too, use `cairn backup --repository=PLACE`.\n",
      .after_going_back =
          "Start the members with their old --disk. No bytes of objects are freed until you run\n"
          "`cairn objects resume`. See docs/operating/objects.md#backups\n"
          "Data nodes and workers need new tokens from `cairn invite` or `cairn node add`.\n"
          "If those disks are gone, see docs/operating/disks.md#lost-bytes\n",
      .recover_command = [] { return objects::ResumeCommand(ClusterId()); }};
  return {.flags = config::S3Flags(),
          .commands = ObjectsCommands(own_paths),
          .outside_data = {bytes},
          .configure = std::bind_front(ConfigureS3, std::move(own_paths), cores)};
}

}  // namespace cairn::s3
