#include "src/services/zookeeper/wiring/import_command.h"

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/env/posix/real_env.h"
#include "src/net/tls/network.h"
#include "src/services/common/config/values.h"
#include "src/services/zookeeper/config/zookeeper_flags.h"
#include "src/services/zookeeper/import/import.h"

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

  Status Set(const std::string& name, const std::string& value) {
    if (name == "to") return AddServers(value, &options.target.servers);
    if (name == "auth") {
      if (value.find(':') == std::string::npos) return Invalid("--auth needs USER:PASSWORD");
      options.source.digests.push_back(value);
      options.target.digests.push_back(value);
    } else if (name == "timeout") {
      const std::optional<env::Duration> time = config::ParseDuration(value);
      if (!time || *time < env::milliseconds(100) || *time > std::chrono::hours(24)) {
        return Invalid("--timeout=" + Quoted(value) + " is not a time from 100ms to 24h");
      }
      options.source.session_timeout = options.target.session_timeout = *time;
    } else if (name == "finish") {
      const std::optional<bool> on = config::ParseBool(value);
      if (!on) return Invalid("--finish is true or false");
      options.finish = *on;
    } else if (name == "snapshot") {
      saved.path = value;
    } else if (name == "data-log-dir") {
      saved.log_folder = value;
    } else if (name == "last-zxid") {
      saved.last_zxid = ParseZxid(value);
      if (!saved.last_zxid) return Invalid("--last-zxid is hexadecimal, such as 0x10000002a");
    } else if (name == "cacert") {
      tls.ca_file = value;
    } else if (name == "cert") {
      tls.client_cert_file = value;
    } else if (name == "key") {
      tls.client_key_file = value;
    } else {
      return Invalid("no flag " + Quoted("--" + name) + "; see `cairn help import-zookeeper`");
    }
    return value.empty() ? Invalid("--" + name + " needs a value") : OkStatus();
  }

  Status Read(std::span<const std::string> arguments, std::span<const std::string> environment) {
    constexpr std::string_view kAuth = "CAIRN_ZOOKEEPER_AUTH=";
    for (const std::string& variable : environment) {
      if (!variable.starts_with(kAuth) || variable == kAuth) continue;
      if (Status s = Set("auth", variable.substr(kAuth.size())); !s.ok()) return s;
    }
    std::vector<std::string> words;
    for (size_t i = 0; i < arguments.size(); ++i) {
      if (!arguments[i].starts_with('-')) {
        words.push_back(arguments[i]);
        continue;
      }
      frontend::Flag flag = frontend::SplitFlag(arguments[i]);
      if (!flag.value && flag.name == "finish") flag.value = "true";
      if (!flag.value && ++i < arguments.size()) flag.value = arguments[i];
      if (Status s = Set(flag.name, flag.value.value_or("")); !s.ok()) return s;
    }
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

std::string ImportUsage() {
  return "usage: cairn import-zookeeper SOURCE --to TARGET [flags]\n"
         "       cairn import-zookeeper --snapshot PATH --to TARGET [flags]\n"
         "\n"
         "Copies all nodes of a running ZooKeeper into a running Cairn, and follows their "
         "changes.\n"
         "Ephemeral nodes are left out. You may stop it at any time and start it again. Cairn\n"
         "refuses the writes of other clients until a run with --finish has succeeded. See\n"
         "docs/operating/zookeeper-import.md.\n"
         "\n"
         "SOURCE and TARGET are lists with commas of HOST:PORT or tls://HOST:PORT.\n"
         "\n"
         "  --to TARGET        where Cairn's members listen for ZooKeeper's clients\n"
         "  --finish           compare both trees until they are equal, and then let clients "
         "write\n"
         "                     to Cairn; stop ZooKeeper's writers first\n"
         "  --snapshot PATH    restore this snapshot or dataDir with the logs beside it, and\n"
         "                     finish; see docs/operating/zookeeper-backup.md\n"
         "  --data-log-dir DIR where the logs are, if ZooKeeper had a dataLogDir\n"
         "  --last-zxid ZXID   replay the logs only up to this transaction\n"
         "  --auth USER:PASSWORD\n"
         "                     a digest user for both sides, best the super user; may be "
         "repeated;\n"
         "                     also as the variable CAIRN_ZOOKEEPER_AUTH\n"
         "  --cacert FILE      the authorities that signed the servers' certificates\n"
         "  --cert FILE --key FILE\n"
         "                     this client's certificate and key\n"
         "  --timeout TIME     give up if a side does not answer for this long; default: 30s\n"
         "\n"
         "Exit status: 0 if the import is finished. 1 if it failed. 2 if a flag is wrong.\n";
}

Status ImportAsTold(const frontend::Invocation& call) {
  ImportFlags flags;
  if (Status s = flags.Read(call.arguments, call.environment); !s.ok()) return s;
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

int RunImport(const frontend::Invocation& call) {
  const Status status = ImportAsTold(call);
  if (status.ok()) return 0;
  const bool mistake = status.code() == StatusCode::kInvalidArgument;
  return frontend::Complain(status.message(),
                            mistake ? frontend::kBadCommandLine : frontend::kFailed);
}

}  // namespace

frontend::Command ImportCommand() {
  return {"import-zookeeper",
          "  import-zookeeper SOURCE --to TARGET [flags]\n"
          "                   copy the nodes of a running ZooKeeper into a running cluster\n",
          ImportUsage, RunImport};
}

}  // namespace cairn::zookeeper
