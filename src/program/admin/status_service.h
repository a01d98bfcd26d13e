// StatusService: runs a member's monitor, and serves its report and the status page on the client
// port. docs/operating/status.md lists the routes. Lanes may call ClientUrls and OnStoreBackupSent.
#pragma once

#include <memory>
#include <span>
#include <string>
#include <vector>

#include "src/cluster/member/host.h"
#include "src/env/env.h"
#include "src/program/admin/client_port.h"
#include "src/program/config/config.h"
#include "src/program/config/data_dir.h"

namespace cairnpb {
class Report;
}

namespace cairn::admin {

class Lookout;

class StatusService {
 public:
  // Registers its routes with the default store. The references and `services` must outlive the
  // result.
  static std::unique_ptr<StatusService> Make(
      env::Env env, member::Host& host,
      std::span<const std::unique_ptr<frontend::Running>> services, ClientPort& port,
      const Lookout& lookout, const config::DataDir& dir, const config::Config& config);
  virtual ~StatusService() = default;

  // The report, with all stores.
  virtual cairnpb::Report Look() = 0;
  // What another member last told of its addresses for a named store.
  virtual std::vector<std::string> ClientUrls(NodeId member, GroupId group) const = 0;
  // Certificates, disks, clocks, backups, and what the services add.
  virtual void AddMetrics(frontend::MetricsText* page) = 0;

  // Call these when a backup has been sent whole: of one store, or of all stores at once.
  virtual void OnStoreBackupSent(GroupId store) = 0;
  virtual void OnClusterBackupSent() = 0;
};

}  // namespace cairn::admin
