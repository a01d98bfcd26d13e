// StatusService: runs a member's monitor, and serves its report and the status page on the client
// port. docs/operating/status.md lists the routes. It lives on the first group's loop.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "src/cluster/member/host.h"
#include "src/config/config.h"
#include "src/operations/common/client_port.h"
#include "src/operations/common/running_services.h"

namespace cairnpb {
class Report;
}

namespace cairn::status {

class StatusService {
 public:
  // Registers its routes with the default store. The references must outlive the result. `folder`
  // is for a file of its own.
  static std::unique_ptr<StatusService> Make(member::Host& host,
                                             const operations::RunningServices& services,
                                             operations::ClientPort& port,
                                             const std::string& folder,
                                             const config::Config& config);
  virtual ~StatusService() = default;

  // Asks the other loops for their figures. `done` may run inside this call.
  virtual void Refresh(env::Task done) = 0;
  // The report, with all stores. Without a Refresh, the figures of other loops are a second old.
  virtual cairnpb::Report CurrentReport() = 0;
  // What another member last told of its addresses for a named store. For any loop.
  virtual std::vector<std::string> ClientUrls(NodeId member, GroupId group) const = 0;
  // Certificates, disks, clocks, backups, and what the services add.
  virtual void GatherMetrics(std::function<void(const frontend::MetricsText&)> done) = 0;

  // Call these when a backup has been sent whole: of one store, from any loop, or of all stores.
  virtual void OnStoreBackupSent(GroupId store) = 0;
  virtual void OnClusterBackupSent() = 0;
};

}  // namespace cairn::status
