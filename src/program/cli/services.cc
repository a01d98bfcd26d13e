#include "src/program/cli/services.h"

#include <vector>

#include "src/program/config/config.h"
#include "src/services/etcd/wiring/service.h"
#include "src/services/zookeeper/wiring/service.h"

namespace cairn::cli {

std::span<const frontend::Service> AllServices() {
  static const std::vector<frontend::Service> kServices = {
      etcd::AsService(),
      zookeeper::AsService(),
  };
  return kServices;
}

const config::FlagTable& AllFlags() {
  static const config::FlagTable kTable = [] {
    config::FlagTable table = config::ProcessFlags();
    for (const frontend::Service& service : AllServices()) table.Add(service.flags);
    return table;
  }();
  return kTable;
}

}  // namespace cairn::cli
