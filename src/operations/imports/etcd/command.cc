#include "src/operations/imports/etcd/command.h"

#include <utility>
#include <vector>

#include "src/base/invalid.h"
#include "src/base/quoted.h"
#include "src/env/file.h"
#include "src/env/posix/limits.h"
#include "src/env/posix/real_env.h"
#include "src/operations/imports/etcd/migration.h"
#include "src/operations/imports/etcd/source.h"
#include "src/services/frontend/config/values.h"
#include "src/services/frontend/new_member.h"

namespace cairn::etcd::migration {
namespace {

using frontend::Complain;
using frontend::Say;

struct MigrateFlags {
  client::Options etcd;
  std::string etcd_data_dir;
  env::Duration timeout{0};
  bool freeze = false;  // makes no member
  frontend::NewMember member;
};

// InvalidArgument: one line that says what to do.
Result<MigrateFlags> ReadMigrateFlags(const frontend::Invocation& call) {
  auto etcd = client::ReadOptions(call);
  if (!etcd.ok()) return etcd.status();
  MigrateFlags flags;
  flags.etcd = *std::move(etcd);
  flags.freeze = call.On("freeze");
  if (call.Has("etcd-data-dir")) flags.etcd_data_dir = env::NormalPath(call.Get("etcd-data-dir"));
  const std::string timeout = call.Get("timeout");
  flags.timeout = config::ParseDuration(timeout).value_or(env::Duration(0));
  if (flags.timeout <= env::Duration(0) || flags.timeout > std::chrono::hours(24))
    return Invalid("--timeout=" + Quoted(timeout) + " is not a time of up to 24h, such as 10m");
  const std::vector<std::string> of_member = frontend::MemberWords(call);
  if (flags.freeze && (!of_member.empty() || call.Has("etcd-data-dir") || call.Has("timeout"))) {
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

Result<int> RunMigrate(const frontend::Invocation& call) {
  const auto flags = ReadMigrateFlags(call);
  if (!flags.ok()) return flags.status();
  env::posix::RealEnv real;
  const auto dialer = client::Dialer::Create(real.env(), flags->etcd);
  if (!dialer.ok()) return dialer.status();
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
  // --from takes the place of --endpoints: nobody should freeze a cluster that only a variable names.
  frontend::FlagGroup connection = client::ConnectionFlags();
  std::erase_if(connection.flags, [](const frontend::Flag& flag) {
    return flag.names == "endpoints" || flag.names == "client-file";
  });
  frontend::FlagGroup member = frontend::MemberFlags();
  member.lenient = false;
  return {"migrate",
          frontend::Task::kRecovery,
          "make a member of a new cluster from a running etcd",
          R"(Run this for each new member. It copies etcd and follows its changes. When all have
caught up, run it once more with --freeze. Then they finish, and you stop etcd and start cairn.
See docs/operating/migration.md.)",
          {{"", "--from=ENDPOINTS", "", RunMigrate}},
          {{"",
            {{"from|endpoints", "ENDPOINTS", "client URLs of etcd, with commas"},
             {"etcd-data-dir", "DIR",
              "the data directory of etcd on this machine, which is only read; without it, writes "
              "pause while a second snapshot is sent"},
             {"timeout", "TIME", "give up if etcd is out of reach for this long", "1m"},
             {"freeze", "",
              "make etcd refuse writes of keys and leases, until `etcdctl alarm disarm`"}}},
           member,
           connection},
          "cairn migrate --from=etcd1:2379 --data-dir=/var/lib/cairn\n"
          "cairn migrate --from=etcd1:2379 --freeze"};
}

}  // namespace cairn::etcd::migration
