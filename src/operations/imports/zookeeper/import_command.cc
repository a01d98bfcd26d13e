#include "src/operations/imports/zookeeper/import_command.h"

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/env/posix/real_env.h"
#include "src/net/tls/network.h"
#include "src/operations/imports/zookeeper/import.h"
#include "src/services/frontend/client/options.h"
#include "src/services/frontend/config/values.h"
#include "src/services/zookeeper/config/zookeeper_flags.h"

namespace cairn::zookeeper {
namespace {

struct ImportFlags {
  ImportOptions options;
  SavedPlace saved;
  tls::Settings tls;

  static Status AddServers(std::string_view list, std::vector<env::Address>* to) {
    for (const std::string_view text : SplitList(list)) {
      const auto url = config::ParseZooKeeperUrl(text);
      if (!url.ok()) return url.status();
      to->push_back(url->ToAddress());
    }
    return OkStatus();
  }

  Status AddUsers(const frontend::Invocation& call) {
    std::vector<std::string> users = call.All("auth");
    if (call.Has("password-file")) {
      if (users.size() != 1) return Invalid("--password-file needs one --auth USER");
      const Result<std::string> password = client::ReadPassword(call.Get("password-file"));
      if (!password.ok()) return Invalid("--password-file: " + password.status().message());
      users.front() += ":" + *password;
    }
    if (const std::string user = call.Variable("CAIRN_ZOOKEEPER_AUTH"); !user.empty())
      users.insert(users.begin(), user);
    for (const std::string& user : users) {
      if (user.find(':') == std::string::npos) return Invalid("--auth needs USER:PASSWORD");
    }
    options.source.digests = options.target.digests = users;
    return OkStatus();
  }

  Status Read(const frontend::Invocation& call) {
    if (Status s = AddUsers(call); !s.ok()) return s;
    if (Status s = AddServers(Join(call.All("to"), ","), &options.target.servers); !s.ok())
      return s;
    const std::optional<env::Duration> time = config::ParseDuration(call.Get("timeout"));
    if (!time || *time < env::milliseconds(100) || *time > std::chrono::hours(24))
      return Invalid("--timeout=" + Quoted(call.Get("timeout")) +
                     " is not a time from 100ms to 24h");
    options.source.session_timeout = options.target.session_timeout = *time;
    options.finish = call.On("finish");
    saved.path = call.Get("snapshot");
    saved.log_folder = call.Get("data-log-dir");
    if (call.Has("last-zxid")) {
      saved.last_zxid = ParseZxid(call.Get("last-zxid"));
      if (!saved.last_zxid) return Invalid("--last-zxid is hexadecimal, such as 0x10000002a");
    }
    tls.ca_file = call.Get("cacert");
    tls.client_cert_file = call.Get("cert");
    tls.client_key_file = call.Get("key");
    const std::vector<std::string>& words = call.operands;
    if (saved.path.empty() && (!saved.log_folder.empty() || saved.last_zxid)) {
      return Invalid("--data-log-dir and --last-zxid need --snapshot");
    }
    if (!saved.path.empty() && !words.empty()) {
      return Invalid("give either ZooKeeper's servers or --snapshot");
    }
    if (saved.path.empty() && (words.size() != 1 || SplitList(words[0]).empty())) {
      return Invalid("give ZooKeeper's servers as one word, such as zk1:2181,zk2:2181");
    }
    if (options.target.servers.empty()) {
      return Invalid("--to is missing; give the --listen-zookeeper-urls of Cairn's members");
    }
    if (tls.client_cert_file.empty() != tls.client_key_file.empty()) {
      return Invalid("--cert and --key go together; give both or none");
    }
    return words.empty() ? OkStatus() : AddServers(words[0], &options.source.servers);
  }
};

Status ImportAsTold(const frontend::Invocation& call) {
  ImportFlags flags;
  if (Status s = flags.Read(call); !s.ok()) return s;
  flags.options.say = frontend::Say;
  env::posix::RealEnv real;
  const auto network = tls::Wrap(real.env(), flags.tls);
  if (!network.ok()) return frontend::WithClientFlags(network.status());
  const auto turn = [&real](env::Duration longest) { real.loop().RunTurn(longest); };
  const env::Env env{real.loop(), real.env().files, **network};
  return frontend::WithClientFlags(flags.saved.path.empty()
                                       ? Import(env, turn, flags.options)
                                       : ImportSnapshot(env, turn, flags.saved, flags.options));
}

Result<int> RunImport(const frontend::Invocation& call) {
  const Status status = ImportAsTold(call);
  if (status.code() == StatusCode::kInvalidArgument) return status;
  return status.ok() ? 0 : frontend::Complain(status.message(), frontend::kFailed);
}

}  // namespace

frontend::Command ImportCommand() {
  return {"import-zookeeper",
          frontend::Task::kRecovery,
          "copy the nodes of a ZooKeeper into a running cluster",
          R"(Copies all nodes of a running ZooKeeper, and follows their changes. Ephemeral nodes are
left out. You may stop it at any time and start it again. Cairn refuses the writes of other clients
until a run with --finish has succeeded. See docs/operating/migration.md#moving-from-zookeeper.

SOURCE and TARGET are lists with commas of HOST:PORT or tls://HOST:PORT.)",
          {{"", "[SOURCE] --to=TARGET", "", RunImport}},
          {{"",
            {{"to", "TARGET", "the --listen-zookeeper-urls of Cairn's members"},
             {"finish", "",
              "compare both trees until they are equal, and then let clients write to Cairn; stop "
              "ZooKeeper's writers first"},
             {"snapshot", "PATH",
              "instead of SOURCE: restore this snapshot or dataDir with the logs beside it, and "
              "finish; see docs/operating/zookeeper-backup.md"},
             {"data-log-dir", "DIR", "where the logs are, if ZooKeeper had a dataLogDir"},
             {"last-zxid", "ZXID", "replay the logs only up to this transaction, in hexadecimal"},
             {"auth", "USER:PASSWORD",
              "a digest user for both sides, best the super user; may be repeated; also as the "
              "variable CAIRN_ZOOKEEPER_AUTH"},
             {"password-file", "FILE", "take the password for --auth USER from its first line"},
             {"cacert", "FILE", "the CAs that signed the servers' certificates"},
             {"cert", "FILE", "this client's certificate"},
             {"key", "FILE", "the private key of that certificate"},
             {"timeout", "TIME", "give up if a side does not answer for this long", "30s"}}}},
          "cairn import-zookeeper zk1:2181,zk2:2181 --to=cairn1:2181"};
}

}  // namespace cairn::zookeeper
