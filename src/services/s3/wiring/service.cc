#include "src/services/s3/wiring/service.h"

#include <absl/strings/str_join.h>
#include <absl/strings/str_replace.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "proto/cairn/monitor.pb.h"
#include "src/base/text.h"
#include "src/cluster/member/host_view.h"
#include "src/cluster/monitor/background.h"
#include "src/cluster/monitor/risks.h"
#include "src/cluster/monitor/service_rows.h"
#include "src/net/tls/network.h"
#include "src/net/tls/trial.h"
#include "src/objects/node/store_kind.h"
#include "src/services/console/page_files.h"
#include "src/services/frontend/metrics_text.h"
#include "src/services/objects/service.h"
#include "src/services/s3/config/s3_flags.h"
#include "src/services/s3/gateway/gateway.h"
#include "src/services/s3/wiring/bucket_command.h"
#include "src/services/s3/wiring/bucket_room.h"
#include "src/services/s3/wiring/console_calls.h"
#include "src/services/s3/wiring/hosted_gateway.h"
#include "src/services/s3/wiring/key_command.h"
#include "src/services/s3/wiring/restore_call.h"
#include "src/services/s3/wiring/webhook_command.h"
#include "src/services/s3/wiring/webhook_report.h"

namespace cairn::s3 {
namespace {

// What the service tells `cairn status`, the page and /metrics.

double AsMetric(uint64_t number) { return static_cast<double>(number); }

void AddGatewayRow(const GatewayStats& stats, cairnpb::Vitals* vitals) {
  monitor::ServiceRow row{.service = "S3",
                          .failed = stats.failed_requests,
                          .own = {{"connections", stats.connections}}};
  for (const GatewayStats::Operation& operation : stats.operations) {
    row.requests += operation.time.count();
    row.time += std::chrono::duration_cast<env::Duration>(
        std::chrono::duration<double>(operation.time.sum_seconds()));
  }
  monitor::AddRow(row, vitals);
  for (const auto& [service, requests] : stats.own_requests) {
    cairnpb::Calls& calls = (*vitals->mutable_work()->mutable_requests())[service];
    calls.set_count(requests.count);
    calls.set_failed(requests.failed);
  }
}

void AddRisksOfS3(const cairnpb::Report& report, monitor::Risks* risks) {
  if (!report.has_objects()) return;
  if (!report.users()) {
    risks->push_back(
        {"anybody can make an access key for S3",
         "access keys",
         {cairnpb::Problem::NOTE, "keys_open",
          "Anybody who reaches etcd's port can make an access key for S3, and run jobs with it.",
          "Run `cairn user close`.", "docs/operating/objects.md#access-keys"}});
  }
  AddRisksOfWebhooks(report, risks);
  if (const auto& named = report.objects().public_buckets(); !named.empty()) {
    const int more = static_cast<int>(report.objects().public_bucket_count()) - named.size();
    const std::string names =
        absl::StrJoin(named, ", ") + (more > 0 ? " and " + std::to_string(more) + " more" : "");
    risks->push_back(
        {"buckets are public",
         "buckets",
         {cairnpb::Problem::NOTE, "buckets_public", "These buckets are public: " + names + ".",
          "If one should not be, change or delete its policy.",
          "docs/using/s3-policies.md#public-buckets"}});
  }
}

void AddGatewayMetrics(const GatewayStats& stats, frontend::MetricsText* page) {
  for (const GatewayStats::Operation& operation : stats.operations) {
    for (const auto& [code, count] : operation.answers) {
      page->Counter("cairn_s3_requests_total", "Responses by HTTP status; 499: aborted",
                    AsMetric(count),
                    {{"operation", std::string(operation.name)}, {"code", std::to_string(code)}});
    }
  }
  for (const GatewayStats::Operation& operation : stats.operations) {
    page->Histogram("cairn_s3_request_duration_seconds",
                    "Time from a request to the end of its response", operation.time,
                    {{"operation", std::string(operation.name)}});
  }
  page->Gauge("cairn_s3_connections", "Connections of S3's clients to this member",
              AsMetric(stats.connections));
  page->Gauge("cairn_s3_requests_in_flight", "Requests that have begun and not ended",
              AsMetric(stats.requests_in_flight));
  page->Counter("cairn_s3_received_bytes_total", "Bytes of objects from clients",
                AsMetric(stats.object_bytes_received));
  page->Counter("cairn_s3_sent_bytes_total", "Bytes of objects to clients",
                AsMetric(stats.object_bytes_sent));
}

using config::S3Config;

Status WithFlagsOfS3(const Status& of_tls) {
  return {of_tls.code(), absl::StrReplaceAll(of_tls.message(), {{"--cert-file", "--s3-cert-file"},
                                                                {"--key-file", "--s3-key-file"}})};
}

HostedGatewayOptions OptionsOf(const S3Config& s3, size_t cores, const frontend::Process& process) {
  HostedGatewayOptions options{.listen = s3.listen, .pool = process.budget.pool};
  GatewayOptions& gateway = options.gateway;
  gateway.region = s3.region;
  if (s3.listen.empty()) return options;
  const frontend::Budget& budget = process.objects.budget;
  const size_t loops = process.objects.node->writers().size();
  options.wrap = [settings = s3.tls, limits = objects::TlsLimitsOf(budget, loops),
                  own = s3.tls.cert_file != process.config.client_tls.cert_file](
                     const env::Env& env) -> Result<std::unique_ptr<env::Network>> {
    auto network = tls::Wrap(env, settings, limits);
    if (network.ok() || !own) return network;
    return WithFlagsOfS3(network.status());
  };
  gateway.domain = s3.domain;
  gateway.cors_origins = s3.cors_origins;
  gateway.trusted_proxies = s3.trusted_proxies;
  gateway.initial_key = s3.initial_key;
  gateway.initial_secret = s3.initial_secret;
  gateway.page_file = console::PageFile;
  gateway.meter = &process.meter;
  gateway.lifecycle_day = s3.lifecycle_day;
  gateway.hash_workers = config::HashWorkersOfLoop(cores, loops);
  gateway.max_connections = objects::ConnectionsOfEach(budget);
  gateway.memory_bytes = objects::GatewayBytes(budget);
  gateway.pin_after = std::min(gateway.pin_after, process.objects.trash_time / 2);
  return options;
}

class RunningS3 final : public frontend::Running {
 public:
  RunningS3(const frontend::Process& process, std::unique_ptr<HostedGateway> hosted,
            const S3Config& s3)
      : url_(s3.url),
        region_(s3.region),
        hosted_(std::move(hosted)),
        restore_(hosted_->node(), process.config.writes_objects, process.calls),
        room_(hosted_->node()) {}

  void Stop(env::Duration grace, env::Task done) override {
    hosted_->Shutdown(grace, std::move(done));
  }
  void Describe(cairnpb::Vitals* vitals) const override {
    vitals->set_s3_url(url_);
    room_.Describe(vitals);
    if (!hosted_->has_gateway()) return;
    const GatewayStats stats = hosted_->stats();
    AddGatewayRow(stats, vitals);
    monitor::AddBackground(stats.jobs, vitals);
  }
  void AddConsoleCalls(console::ConsoleCalls& calls) override {
    if (hosted_->has_gateway()) AddObjectCalls(*hosted_, region_, calls);
  }
  void AddMetrics(frontend::MetricsText* page) const override {
    if (hosted_->has_gateway()) AddGatewayMetrics(hosted_->stats(), page);
    if (member::StoreCopy* files = hosted_->node().store()) AddWebhookMetrics(files->store(), page);
  }

 private:
  const std::string url_, region_;
  const std::unique_ptr<HostedGateway> hosted_;
  RestoreCall restore_;
  BucketRoom room_;
};

Result<std::unique_ptr<frontend::Running>> StartS3(const S3Config& s3,
                                                   const std::vector<OwnPath>& own_paths,
                                                   size_t cores, const frontend::Process& process) {
  HostedGatewayOptions options = OptionsOf(s3, cores, process);
  options.gateway.own_paths = own_paths;
  auto hosted = HostedGateway::Make(process.loops.env(), process.objects.node, options);
  if (!hosted.ok()) return hosted.status();
  return std::unique_ptr<frontend::Running>(
      std::make_unique<RunningS3>(process, *std::move(hosted), s3));
}

Result<frontend::Setup> ConfigureS3(const std::vector<OwnPath>& own_paths, size_t cores,
                                    const config::FlagValues& values, config::TextOfFile text_of,
                                    config::Common* member) {
  auto s3 = config::ReadS3(values, member);
  if (!s3.ok()) return s3.status();
  if (Status s = config::ReadInitialKey(values, text_of, &*s3); !s.ok()) return s;
  frontend::Setup setup{.add_risks = AddRisksOfS3,
                        .start = std::bind_front(StartS3, *s3, own_paths, cores),
                        .home = objects::kStoreName};
  if (s3->listen.empty() || s3->tls.cert_file == member->client_tls.cert_file) return setup;
  setup.check_files = [settings = s3->tls](env::FileSystem& files, const cairnpb::Report&) {
    const Status tried = tls::TryFiles(files, settings);
    return tried.ok() ? tried : WithFlagsOfS3(tried);
  };
  return setup;
}

}  // namespace

bool HasGateway(const config::FlagValues& values) {
  return !SplitList(values.Get("listen-s3-urls")).empty();
}

frontend::Service AsService(std::vector<OwnPath> own_paths, size_t cores) {
  return {.flags = config::S3Flags(),
          .commands = {KeyCommand(), BucketCommand(), WebhookCommand()},
          .writes_objects = HasGateway,
          .configure = std::bind_front(ConfigureS3, std::move(own_paths), cores)};
}

}  // namespace cairn::s3
