#include "src/services/sharding/wiring/service.h"

#include <memory>

#include "src/cluster/member/host_view.h"
#include "src/services/frontend/process_stats.h"
#include "src/services/sharding/gateway/gateways.h"
#include "src/services/sharding/order/order.h"
#include "src/services/sharding/reshard/resharder.h"

namespace cairn::sharding {
namespace {

// It does not stop, because gates must work until the member has handed its groups over.
class RunningShards final : public frontend::Running {
 public:
  explicit RunningShards(const frontend::Process& process)
      : orders_(MakeOrders(process.host)),
        resharders_(
            MakeResharders(process.host, orders_, {.busy_seconds = frontend::ReadBusySeconds})),
        gateways_(Gateways::Make(process.host, orders_, process.clients)) {
    resharders_[process.host.lane()]->AddCalls(process.calls);
    for (member::HostView* const view : process.host.views())
      process.add_part(*view, *resharders_[view->lane()]);
  }

  // Its parts have the figures.
  void Describe(cairnpb::Vitals*) const override {}

 private:
  const Orders orders_;
  const Resharders resharders_;
  const std::unique_ptr<Gateways> gateways_;
};

}  // namespace

// Its clients and their requests count as etcd's.
frontend::Service AsService() {
  return {.configure = frontend::WithoutFlags(
              {.add_store_kinds = AddStoreKinds, .start = frontend::Start<RunningShards>})};
}

}  // namespace cairn::sharding
