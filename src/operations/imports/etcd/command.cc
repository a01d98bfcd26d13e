#include "src/operations/imports/etcd/command.h"

#include <utility>
#include <vector>

#include "src/base/invalid.h"
#include "src/base/quoted.h"
#include "src/cluster/placement/store_map.h"
#include "src/env/file.h"
#include "src/env/posix/limits.h"
#include "src/env/posix/real_env.h"
#include "src/operations/imports/etcd/into_store.h"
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
  std::string store;        // not empty: it is filled, and no member is made
  client::Options cluster;  // of that store
};

// etcdctl's flags and variables are for etcd, so the cluster has neither.
Result<client::Options> ReadClusterOptions(const frontend::Invocation& call) {
  frontend::Command command = *call.command;
  command.flags = {client::ConnectionFlags()};
  std::vector<std::string> variables(call.environment.begin(), call.environment.end());
  std::erase_if(variables, [](const std::string& each) { return each.starts_with("ETCDCTL_"); });
  frontend::Invocation own{.command = &command, .verb = call.verb, .environment = variables};
  if (call.Has("to")) own.flags.push_back({"endpoints", call.Get("to")});
  if (call.Has("to-client-file")) own.flags.push_back({"client-file", call.Get("to-client-file")});
  return client::ReadOptions(own);
}

Status ReadStore(const frontend::Invocation& call, MigrateFlags* flags) {
  if (!frontend::MemberWords(call).empty() || call.Has("etcd-data-dir"))
    return Invalid("--store makes no member; leave out --etcd-data-dir and the flags of a member");
  flags->store = call.Get("store");
  if (flags->store == placement::kDefaultStore)
    return Invalid("the default store has the cluster's users; fill a named store instead");
  if (Status s = placement::CheckName(flags->store); !s.ok()) return s;
  Result<client::Options> cluster = ReadClusterOptions(call);
  if (!cluster.ok()) return cluster.status();
  flags->cluster = *std::move(cluster);
  flags->cluster.dial_timeout = flags->etcd.dial_timeout;
  flags->cluster.command_timeout = flags->etcd.command_timeout;
  return OkStatus();
}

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
  if (call.Has("store")) {
    if (Status s = ReadStore(call, &flags); !s.ok()) return s;
    return flags;
  }
  if (call.Has("to") || call.Has("to-client-file"))
    return Invalid("--to and --to-client-file need --store");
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

Result<int> FillNamedStore(const frontend::Invocation& call, const MigrateFlags& flags,
                           env::posix::Loop& loop, client::Dialer& dialer) {
  client::BlockingClient cluster(flags.cluster, {client::FinalErrorForRoot});
  if (Status s = cluster.Open(); !s.ok()) return s;
  const StoreOptions options{.store = flags.store,
                             .freezes = flags.freeze,
                             .temporary_folder = call.Variable("TMPDIR"),
                             .timeout = flags.timeout,
                             .say = Say};
  const Result<std::string> moved = MigrateIntoStore(loop, dialer, cluster, options);
  if (!moved.ok()) return Complain(moved.status().message(), frontend::kFailed);
  Say("migrated: " + *moved + "Give the clients the store's addresses, and stop etcd.");
  return 0;
}

Result<int> RunMigrate(const frontend::Invocation& call) {
  const auto flags = ReadMigrateFlags(call);
  if (!flags.ok()) return flags.status();
  env::posix::RealEnv real;
  const auto dialer = client::Dialer::Create(real.env(), flags->etcd);
  if (!dialer.ok()) return dialer.status();
  if (!flags->store.empty()) return FillNamedStore(call, *flags, real.loop(), **dialer);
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
  connection.heading = "To reach etcd (etcdctl's variables work too, such as ETCDCTL_CACERT)";
  frontend::FlagGroup member = frontend::MemberFlags();
  member.lenient = false;
  return {
      "migrate",
      frontend::Task::kRecovery,
      "move a running etcd into a named store, or into a new cluster",
      R"(With --store, it fills an unused store of a running cluster. It checks both sides, freezes
etcd or waits for the freeze, and copies it. See docs/operating/kubernetes.md.

Otherwise run it for each member of a new cluster. It copies etcd and follows its changes. When all
have caught up, run it once more with --freeze. Then they finish, and you stop etcd and start cairn.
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
       {"",
        {{"store", "NAME", "fill this store, which `cairn store create` has made"},
         {"to-client-file", "FILE",
          "its cluster's endpoints and root's login; default: the client file of other commands"},
         {"to", "URLS", "that cluster's members, with commas, if it has no client file"}},
        "The named store"},
       member,
       connection},
      "cairn migrate --from=etcd1:2379 --store=kubernetes --freeze\n"
      "cairn migrate --from=etcd1:2379 --data-dir=/var/lib/cairn\n"
      "cairn migrate --from=etcd1:2379 --freeze"};
}

}  // namespace cairn::etcd::migration
