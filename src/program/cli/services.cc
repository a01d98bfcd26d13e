#include "src/program/cli/services.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "src/services/account/service.h"
#include "src/services/backup/wiring/service.h"
#include "src/services/etcd/wiring/service.h"
#include "src/services/jobs/api/api.h"
#include "src/services/jobs/wiring/service.h"
#include "src/services/mount/wiring/service.h"
#include "src/services/pki/service.h"
#include "src/services/primary/wiring/service.h"
#include "src/services/s3/wiring/service.h"
#include "src/services/sharding/wiring/service.h"
#include "src/services/signon/service.h"
#include "src/services/volumes/wiring/service.h"
#include "src/services/zookeeper/wiring/service.h"

namespace cairn::cli {
namespace {

// Before main, constants of other files may not be ready. So their services are made later.
std::vector<frontend::Service (*)()>& AddedServices() {
  static std::vector<frontend::Service (*)()> added;
  return added;
}

}  // namespace

bool AddService(frontend::Service (*make)()) {
  AddedServices().push_back(make);
  return true;
}

std::span<const frontend::Service> AllServices() {
  static const std::vector<frontend::Service> kServices = [] {
    std::vector<frontend::Service> all = {
        etcd::AsService(),    zookeeper::AsService(), s3::AsService({jobs::ApiPath({})}),
        mount::AsService(),   volumes::AsService(),   jobs::AsService(),
        primary::AsService(), sharding::AsService(),  backup::AsService(),
        pki::AsService(),     signon::AsService(),    account::AsService()};
    for (const auto make : AddedServices()) all.push_back(make());
    return all;
  }();
  return kServices;
}

Status ConfigureServices(const config::FlagValues& values, config::TextOfFile read,
                         config::Config* member) {
  auto port = config::ReadEtcd(values, member);
  if (!port.ok()) return port.status();
  member->etcd = *std::move(port);
  member->services = {std::make_shared<frontend::Setup>(etcd::SetupOf(member->etcd))};
  member->writes_objects = std::ranges::any_of(AllServices(), [&](const frontend::Service& each) {
    return each.writes_objects != nullptr && each.writes_objects(values);
  });
  for (const frontend::Service& service : AllServices()) {
    if (!service.configure) continue;
    auto setup = service.configure(values, read, member);
    if (!setup.ok()) return setup.status();
    member->services.push_back(std::make_shared<frontend::Setup>(*std::move(setup)));
  }
  return OkStatus();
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
