#include "src/services/etcd/wiring/service.h"

#include <memory>
#include <utility>
#include <vector>

#include "src/services/etcd/api/errors.h"
#include "src/services/etcd/migration/command.h"
#include "src/services/etcd/wiring/carrier.h"
#include "src/services/etcd/wiring/store_kind.h"

namespace cairn::etcd {
namespace {

class EtcdSetup final : public frontend::Setup {
 public:
  explicit EtcdSetup(config::EtcdConfig settings) : config_(std::move(settings)) {}

  const config::EtcdConfig& settings() const { return config_; }

  size_t weight() const override { return 1; }
  size_t largest_request() const override { return config_.limits.max_request_bytes; }
  void AddStoreKinds(member::HostOptions& options) const override {
    AddStoreKind(options);
    // The member that asked the leader passes this error on to its client unchanged.
    options.refusal = ToEtcdError;
  }
  // The monitor itself judges the stores and their users.
  void AddRisks(const cairnpb::Report&, std::vector<monitor::Risk>*) const override {}
  Result<std::unique_ptr<frontend::Running>> Start(
      const frontend::Process& process) const override {
    return Carrier::Start(config_, process);
  }

 private:
  const config::EtcdConfig config_;
};

Result<std::unique_ptr<frontend::Setup>> Configure(const config::FlagValues& values,
                                                   config::TextOfFile, config::Common* member) {
  auto settings = config::ReadEtcd(values, member);
  if (!settings.ok()) return settings.status();
  return std::unique_ptr<frontend::Setup>(std::make_unique<EtcdSetup>(*std::move(settings)));
}

}  // namespace

const config::EtcdConfig& ConfigOf(const frontend::Setup& setup) {
  return static_cast<const EtcdSetup&>(setup).settings();
}

frontend::Service AsService() {
  return {.flags = config::EtcdFlags(),
          .commands = {migration::MigrateCommand()},
          .configure = Configure};
}

}  // namespace cairn::etcd
