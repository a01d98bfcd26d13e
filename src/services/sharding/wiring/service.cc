#include "src/services/sharding/wiring/service.h"

#include <memory>
#include <vector>

#include "src/services/common/config/values.h"
#include "src/services/common/process_stats.h"
#include "src/services/sharding/gateway/gateways.h"
#include "src/services/sharding/order/order.h"
#include "src/services/sharding/reshard/resharder.h"

namespace cairn::sharding {
namespace {

// It does not stop, because gates must work until the member has handed its groups over.
class RunningShards final : public frontend::Running {
 public:
  explicit RunningShards(const frontend::Process& process)
      : order_(Order::Make(process.env.executor, process.host)),
        resharder_(Resharder::Make(process.env.executor, process.host, *order_,
                                   {.busy_seconds = frontend::ReadBusySeconds})),
        gateways_(Gateways::Make(process.env.executor, process.host, *order_, process.clients)) {}

  void OnSettings(const config::FlagValues& values) override {
    resharder_->FitInto(config::ParseInteger(values.Get("quota-backend-bytes")).value_or(0));
  }
  void Describe(cairnpb::Vitals* vitals) const override { resharder_->Describe(vitals); }
  void AddMetrics(frontend::MetricsText* page) const override { resharder_->AddMetrics(page); }
  std::vector<frontend::RootCall> RootCalls() override { return resharder_->RootCalls(); }

 private:
  const std::unique_ptr<Order> order_;
  const std::unique_ptr<Resharder> resharder_;
  const std::unique_ptr<Gateways> gateways_;
};

}  // namespace

// Its clients and their requests count as etcd's.
frontend::Service AsService() {
  return {.configure = frontend::WithoutFlags(
              {.add_store_kinds = AddStoreKinds, .start = frontend::Start<RunningShards>})};
}

}  // namespace cairn::sharding
