#include "src/program/cli/services.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "src/base/invalid.h"
#include "src/config/setting_rules.h"
#include "src/env/posix/limits.h"
#include "src/operations/activity/service.h"
#include "src/operations/backups/wiring/service.h"
#include "src/operations/disks/service.h"
#include "src/operations/imports/etcd/command.h"
#include "src/operations/imports/s3/import_command.h"
#include "src/operations/imports/zookeeper/import_command.h"
#include "src/operations/members/member_command.h"
#include "src/operations/past/service.h"
#include "src/operations/setup/join_command.h"
#include "src/operations/stores/store_command.h"
#include "src/operations/stores/volume_command.h"
#include "src/operations/trust/service.h"
#include "src/operations/usage/service.h"
#include "src/operations/users/account/service.h"
#include "src/operations/users/signon/service.h"
#include "src/operations/users/user_command.h"
#include "src/program/data_node/data_node_command.h"
#include "src/services/etcd/wiring/service.h"
#include "src/services/jobs/api/api.h"
#include "src/services/jobs/wiring/service.h"
#include "src/services/mount/wiring/service.h"
#include "src/services/objects/service.h"
#include "src/services/primary/wiring/service.h"
#include "src/services/s3/link/append_command.h"
#include "src/services/s3/wiring/service.h"
#include "src/services/sharding/wiring/service.h"
#include "src/services/volumes/wiring/service.h"
#include "src/services/zookeeper/wiring/service.h"

namespace cairn::cli {
namespace {

// Before main, constants of other files may not be ready. So their services are made later.
std::vector<frontend::Service (*)()>& AddedServices() {
  static std::vector<frontend::Service (*)()> added;
  return added;
}

// The warnings with which a member would start, if it had only these flags.
Result<std::vector<std::string>> WarningsAbout(const config::FlagValues& values) {
  Result<config::Config> member = config::MakeConfig(values);
  if (!member.ok()) return member.status();
  const auto no_file = [](const std::string&) -> Result<std::string> {
    return Invalid("a setting is checked without files");
  };
  if (Status s = ConfigureServices(values, no_file, &*member); !s.ok()) return s;
  member->warnings.insert(member->warnings.end(), member->doubts.begin(), member->doubts.end());
  return member->warnings;
}

// A warning would reach only the members' logs, so it counts as an error.
Status CheckAsFlags(const config::FlagValues& values) {
  config::FlagValues none;
  none.table = values.table;
  const auto usual = WarningsAbout(none), found = WarningsAbout(values);
  if (!usual.ok() || !found.ok()) return found.ok() ? usual.status() : found.status();
  for (const std::string& warning : *found) {
    if (std::ranges::count(*usual, warning) == 0) return Invalid(warning);
  }
  return OkStatus();
}

}  // namespace

bool AddService(frontend::Service (*make)()) {
  AddedServices().push_back(make);
  return true;
}

std::span<const frontend::Service> AllServices() {
  static const std::vector<frontend::Service> kServices = [] {
    const std::vector<s3::OwnPath> own_paths = {jobs::ApiPath({})};
    std::vector<frontend::Service> all = {
        {.commands = {members::MemberCommand(), stores::StoreCommand(), users::UserCommand()}},
        etcd::AsService(),
        zookeeper::AsService(),
        {.commands = {etcd::migration::MigrateCommand(), zookeeper::ImportCommand()}},
        objects::AsService(env::posix::CoreLimit(), s3::HasGateway),
        objects::DisksService(),
        s3::AsService(own_paths, env::posix::CoreLimit()),
        {.commands = {objects::DiskCommand(), objects::NodeCommand(),
                      data_node::DataNodeCommand(own_paths),
                      objects::ObjectsCommand(s3::AppendLines)}},
        mount::AsService(),
        volumes::AsService(),
        {.commands = {volumes::VolumeCommand()}},
        usage::AsService(),
        jobs::AsService(),
        primary::AsService(),
        sharding::AsService(),
        backup::AsService(),
        past::AsService(),
        {.commands = {s3_import::ImportS3Command()}},
        {.commands = setup::JoinCommands()},
        pki::AsService(),
        signon::AsService(),
        account::AsService(),
        activity::AsService()};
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
  member->settings = std::make_shared<config::SettingRules>(values, CheckAsFlags);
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

}  // namespace cairn::cli
