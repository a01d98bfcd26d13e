#include "src/services/s3/wiring/service.h"

#include <absl/strings/str_replace.h>

#include <algorithm>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "src/base/text.h"
#include "src/cluster/member/host_view.h"
#include "src/cluster/monitor/background.h"
#include "src/net/tls/network.h"
#include "src/objects/node/store_kind.h"
#include "src/services/console/page_files.h"
#include "src/services/objects/service.h"
#include "src/services/s3/config/s3_flags.h"
#include "src/services/s3/wiring/bucket_command.h"
#include "src/services/s3/wiring/console_calls.h"
#include "src/services/s3/wiring/hosted_gateway.h"
#include "src/services/s3/wiring/key_command.h"
#include "src/services/s3/wiring/report.h"
#include "src/services/s3/wiring/restore_call.h"
#include "src/services/s3/wiring/webhook_command.h"
#include "src/services/s3/wiring/webhook_report.h"

namespace cairn::s3 {
namespace {

using config::S3Config;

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
    return Status(network.status().code(), absl::StrReplaceAll(network.status().message(),
                                                               {{"--cert-file", "--s3-cert-file"},
                                                                {"--key-file", "--s3-key-file"}}));
  };
  gateway.domain = s3.domain;
  gateway.cors_origins = s3.cors_origins;
  gateway.trusted_proxies = s3.trusted_proxies;
  gateway.initial_key = s3.initial_key;
  gateway.initial_secret = s3.initial_secret;
  gateway.page_file = console::PageFile;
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
        restore_(hosted_->node(), process.config.writes_objects, process.calls) {}

  void Stop(env::Duration grace, env::Task done) override {
    hosted_->Shutdown(grace, std::move(done));
  }
  void Describe(cairnpb::Vitals* vitals) const override {
    vitals->set_s3_url(url_);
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
  return frontend::Setup{.add_risks = AddRisksOfS3,
                         .start = std::bind_front(StartS3, *s3, own_paths, cores),
                         .home = objects::kStoreName};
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
