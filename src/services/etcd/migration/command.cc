#include "src/services/etcd/migration/command.h"

#include <utility>
#include <vector>

#include "src/base/invalid.h"
#include "src/base/quoted.h"
#include "src/env/file.h"
#include "src/env/posix/limits.h"
#include "src/env/posix/real_env.h"
#include "src/services/common/config/values.h"
#include "src/services/common/new_member.h"
#include "src/services/etcd/migration/migration.h"
#include "src/services/etcd/migration/source.h"

namespace cairn::etcd::migration {
namespace {

using frontend::Complain;
using frontend::IsMemberFlag;
using frontend::Say;

struct MigrateFlags {
  client::Options etcd;
  std::string etcd_data_dir;
  env::Duration timeout = env::seconds(60);
  bool freeze = false;  // makes no member
  frontend::NewMember member;
};

// --from is the client's --endpoints without a default: nobody should freeze a cluster that only a
// variable names.
Result<client::Options> ReadEtcd(std::vector<std::string> arguments,
                                 std::span<const std::string> environment,
                                 std::vector<std::string>* rest) {
  bool named = false;
  for (std::string& argument : arguments) {
    const frontend::Flag flag = frontend::SplitFlag(argument);
    if (!argument.starts_with('-') || (flag.name != "from" && flag.name != "endpoints")) continue;
    named = flag.value || &argument != &arguments.back();
    argument = flag.value ? "--endpoints=" + *flag.value : "--endpoints";
  }
  if (!named) return Invalid("give etcd's client URLs with --from; see `cairn help migrate`");
  return client::ReadOptions(arguments, environment, rest);
}

std::string MigrateUsage() {
  return "usage: cairn migrate --from ENDPOINTS [flags]\n"
         "       cairn migrate --from ENDPOINTS --freeze\n"
         "\n"
         "Makes a member of a new cluster from a running etcd. Run the first form for each new\n"
         "member. It copies etcd and follows its changes. When all have caught up, run the second\n"
         "form once. Then they finish, and you stop etcd and start cairn. See "
         "docs/operating/migration.md.\n"
         "\n"
         "  --from ENDPOINTS   client URLs of etcd, with commas\n"
         "  --etcd-data-dir DIR\n"
         "                     the data directory of etcd on this machine, which is only read;\n"
         "                     without it, writes pause while a second snapshot is sent\n"
         "  --timeout TIME     give up if etcd is out of reach for this long; default: 1m\n"
         "  --freeze           make etcd refuse writes, until `etcdctl alarm disarm`\n" +
         std::string(frontend::kMemberFlagsHelp) + "\nTo reach etcd:\n" +
         std::string(client::kOptionsHelp) +
         "\n"
         "Exit status: 0 if it is done. 1 if not; the message says why. 2 if a flag is wrong.\n";
}

// InvalidArgument: one line that says what to do.
Result<MigrateFlags> ReadMigrateFlags(const frontend::Invocation& call) {
  std::vector<std::string> rest, of_member;
  auto etcd = ReadEtcd({call.arguments.begin(), call.arguments.end()}, call.environment, &rest);
  if (!etcd.ok()) return etcd.status();
  MigrateFlags flags;
  flags.etcd = *std::move(etcd);
  for (size_t i = 0; i < rest.size(); ++i) {
    const bool dashed = rest[i].starts_with('-');
    auto [name, value] = frontend::SplitFlag(rest[i]);
    if (dashed && name == "freeze" && value.value_or("true") == "true") {
      flags.freeze = true;
      continue;
    }
    if (!dashed || (name != "etcd-data-dir" && name != "timeout" && !IsMemberFlag(name))) {
      return Invalid("no flag " + Quoted(rest[i]) + "; see `cairn help migrate`");
    }
    if (!value && ++i < rest.size()) value = rest[i];
    if (!value || value->empty()) return Invalid("--" + name + " needs a value");
    if (IsMemberFlag(name)) {
      of_member.push_back("--" + name + "=" + *value);
    } else if (name == "timeout") {
      const std::optional<env::Duration> time = config::ParseDuration(*value);
      if (!time || *time <= env::Duration(0) || *time > std::chrono::hours(24)) {
        return Invalid("--timeout=" + Quoted(*value) + " is not a time of up to 24h, such as 10m");
      }
      flags.timeout = *time;
    } else {
      flags.etcd_data_dir = env::NormalPath(*value);
    }
  }
  if (flags.freeze && rest.size() > 1) {
    return Invalid("--freeze makes no member; give only --from and the flags to reach etcd");
  }
  auto made = call.read_member(of_member);
  if (!made.ok()) return made.status();
  flags.member = *std::move(made);
  if (flags.member.folder.data_dir == flags.etcd_data_dir) {
    return Invalid("--data-dir must be a new directory, not that of etcd");
  }
  return flags;
}

int RunMigrate(const frontend::Invocation& call) {
  const auto flags = ReadMigrateFlags(call);
  if (!flags.ok()) return Complain(flags.status().message(), frontend::kBadCommandLine);
  env::posix::RealEnv real;
  const auto dialer = client::Dialer::Create(real.env(), flags->etcd);
  if (!dialer.ok()) return Complain(dialer.status().message(), frontend::kBadCommandLine);
  if (flags->freeze) {
    const auto source = Source::Find(real.loop(), **dialer);
    const Status frozen = source.ok() ? source->Freeze() : source.status();
    if (!frozen.ok()) return Complain(frozen.message(), frontend::kFailed);
    Say("etcd is frozen: it refuses writes, and each `cairn migrate` finishes now");
    return 0;
  }
  env::posix::RaiseOpenFileLimit();
  const Options options{.identity = flags->member.identity,
                        .folder = flags->member.folder,
                        .etcd_data_dir = flags->etcd_data_dir,
                        .timeout = flags->timeout,
                        .say = Say};
  const auto member = Migrate(real.loop(), **dialer, options);
  if (!member.ok()) return Complain(member.status().message(), frontend::kFailed);
  Say("migrated: " + Describe(*member) + "Stop etcd, and start this member.");
  return 0;
}

}  // namespace

frontend::Command MigrateCommand() {
  return {.name = "migrate",
          .summary =
              "  migrate --from ENDPOINTS [flags]\n"
              "                   make a member of a new cluster from a running etcd\n",
          .usage = MigrateUsage,
          .run = RunMigrate};
}

}  // namespace cairn::etcd::migration
