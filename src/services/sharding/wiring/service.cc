#include "src/services/sharding/wiring/service.h"

#include <memory>
#include <utility>
#include <vector>

#include "src/services/common/process_stats.h"
#include "src/services/etcd/wiring/carrier.h"
#include "src/services/sharding/gateway/gateways.h"
#include "src/services/sharding/order/order.h"
#include "src/services/sharding/reshard/resharder.h"

namespace cairn::sharding {
namespace {

class RunningShards final : public frontend::Running {
 public:
  explicit RunningShards(const frontend::Process& process)
      : executor_(process.env.executor),
        host_(process.host),
        order_(Order::Make(executor_, host_)),
        resharder_(
            Resharder::Make(executor_, process.host, *order_,
                            ReshardOptions{.busy_seconds = frontend::ReadBusySeconds}.FitInto(
                                process.config.quota_backend_bytes))) {}

  void OnCarrierStarted(Running& carrier) override {
    gateways_ = Gateways::Make(executor_, host_, *order_, etcd::Carrier::Of(carrier).front_end());
  }
  // Gates work until the member has handed its groups over.
  void Stop(env::Duration, env::Task done) override { executor_.Post(std::move(done)); }
  void Describe(cairnpb::Vitals* vitals) const override { resharder_->Describe(vitals); }
  void AddMetrics(frontend::MetricsText* page) const override { resharder_->AddMetrics(page); }
  std::vector<frontend::RootCall> RootCalls() override { return resharder_->RootCalls(); }

 private:
  env::Executor& executor_;
  member::Host& host_;
  const std::unique_ptr<Order> order_;
  const std::unique_ptr<Resharder> resharder_;
  std::unique_ptr<Gateways> gateways_;
};

class ShardingSetup final : public frontend::Setup {
 public:
  // Its clients and their requests count as etcd's.
  size_t weight() const override { return 0; }
  size_t largest_request() const override { return 0; }
  void AddStoreKinds(member::HostOptions& options) const override {
    sharding::AddStoreKinds(options);
  }
  void AddRisks(const cairnpb::Report&, std::vector<monitor::Risk>*) const override {}
  Result<std::unique_ptr<frontend::Running>> Start(
      const frontend::Process& process) const override {
    return std::unique_ptr<frontend::Running>(std::make_unique<RunningShards>(process));
  }
};

Result<std::unique_ptr<frontend::Setup>> Configure(const config::FlagValues&, config::TextOfFile,
                                                   config::Common*) {
  return std::unique_ptr<frontend::Setup>(std::make_unique<ShardingSetup>());
}

}  // namespace

frontend::Service AsService() { return {.flags = {}, .configure = Configure}; }

}  // namespace cairn::sharding
