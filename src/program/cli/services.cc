#include "src/program/cli/services.h"

#include <algorithm>
#include <vector>

#include "src/program/cli/volume_command.h"
#include "src/program/config/config.h"
#include "src/services/etcd/wiring/service.h"
#include "src/services/jobs/api/api.h"
#include "src/services/jobs/wiring/service.h"
#include "src/services/mount/wiring/service.h"
#include "src/services/primary/wiring/service.h"
#include "src/services/s3/wiring/service.h"
#include "src/services/sharding/wiring/service.h"
#include "src/services/volumes/wiring/service.h"
#include "src/services/zookeeper/wiring/service.h"

namespace cairn::cli {
namespace {

frontend::Service S3WithJobsAndMounts() {
  frontend::Service service = s3::AsService();
  service.configure = [](const config::FlagValues& values, config::TextOfFile,
                         config::Common* member) -> Result<std::unique_ptr<frontend::Setup>> {
    const auto mounts = mount::Configure(values, member);
    if (!mounts.ok()) return mounts.status();
    return s3::Configure(values, member, {jobs::ApiPath({})}, *mounts);
  };
  return service;
}

}  // namespace

std::span<const frontend::Service> AllServices() {
  static const std::vector<frontend::Service> kServices = {
      etcd::AsService(),
      zookeeper::AsService(),
      S3WithJobsAndMounts(),
      mount::AsService(),
      volumes::AsService(VolumeCommand()),
      jobs::AsService(),
      primary::AsService(),
      sharding::AsService(),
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

std::string NotesOn(std::span<const std::string> kinds,
                    std::string_view frontend::OutsideData::*note) {
  std::string notes;
  for (const frontend::Service& service : AllServices()) {
    for (const frontend::OutsideData& data : service.outside_data) {
      if (std::ranges::count(kinds, data.kind) > 0) notes += data.*note;
    }
  }
  return notes;
}

std::map<std::string, std::string> RecoverCommands() {
  std::map<std::string, std::string> commands;
  for (const frontend::Service& service : AllServices()) {
    for (const frontend::OutsideData& data : service.outside_data)
      commands.emplace(data.kind, data.recover_command());
  }
  return commands;
}

}  // namespace cairn::cli
