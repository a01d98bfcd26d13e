#include "src/program/cli/command_line.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <string_view>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/cluster/member/log_folder.h"
#include "src/config/data_dir.h"
#include "src/env/posix/file.h"
#include "src/operations/backups/commands/backup_command.h"
#include "src/operations/backups/commands/repository_command.h"
#include "src/operations/declare/apply_command.h"
#include "src/operations/settings/settings_command.h"
#include "src/operations/sites/standby_command.h"
#include "src/operations/status/raft_command.h"
#include "src/operations/status/status_command.h"
#include "src/program/cli/services.h"
#include "src/program/cli/standalone_command.h"
#include "src/services/etcd/api/version.h"
#include "src/services/frontend/config/address.h"
#include "src/services/frontend/config/flags.h"
#include "src/services/frontend/config/spelling.h"
#include "src/services/frontend/help.h"

namespace cairn::cli {
namespace {

#if defined(__x86_64__)
#define CAIRN_ARCHITECTURE "amd64"
#elif defined(__aarch64__)
#define CAIRN_ARCHITECTURE "arm64"
#else
#define CAIRN_ARCHITECTURE "unknown"
#endif

// It has no flags here, because AllFlags() has them.
frontend::Command ServerCommand() {
  return {"server",
          frontend::Task::kCluster,
          "run a member of a cluster, with etcd's flags",
          R"(Runs one member until SIGTERM or SIGINT. Each flag can also be set as an environment
variable (ETCD_DATA_DIR for --data-dir) or in the file given with --config-file. Flags take
precedence over variables. See docs/operating/operations.md#configuration.)",
          {{"", "[flags]", ""}},
          {},
          "cairn server --name=m1 --data-dir=/var/lib/cairn",
          R"(0 after a signal. 1 if the member cannot start. 2 if a setting is wrong. 3 if it is no
longer a member of its cluster.)"};
}

frontend::Command WitnessCommand() {
  return {"witness",
          frontend::Task::kCluster,
          "run a member that only votes, so two machines are enough",
          R"(Runs a witness until SIGTERM or SIGINT: the third member beside two machines that run
`cairn server`. It votes, keeps no data, serves no clients and never leads. List it in
--initial-cluster, or add it with `cairn member add`. See docs/operating/witness.md.

It reads flags, environment and file like `cairn server`, and ignores the settings for data and
clients. Give it the same timeouts, --leader-lease and peer TLS flags as the others, and the flags
below.)",
          {{"", "", ""}},
          {{"",
            {{"name", "NAME", "its name in --initial-cluster"},
             {"data-dir", "DIR", "where it keeps its votes"},
             {"initial-cluster", "MEMBERS", "all members, itself included"},
             {"listen-peer-urls", "URLS", "where it listens for the others"},
             {"initial-advertise-peer-urls", "URLS", "where the others reach it"},
             {"listen-metrics-urls", "URLS", "where it answers /health and /metrics"}}}},
          "cairn witness --config-file=/etc/cairn.yml",
          "as for `cairn server`."};
}

frontend::Command ConfigCommand() {
  return {"config",
          frontend::Task::kCluster,
          "check the server's settings, and print them as one file",
          R"(Takes the flags of `cairn server` and reads the same environment and file. Prints the
settings as one configuration file, with warnings as comments. Starts nothing and writes nothing.

So it checks a file, or makes one from the variables that `etcdctl member add` prints. It does not
check whether ports are free, certificates can be loaded and log files can be opened.)",
          {{"", "[flags]", ""}},
          {},
          "cairn config --config-file=/etc/cairn.yml\ncairn config > cairn.yml",
          "0 if `cairn server` would accept the settings, 2 if not; stderr says why."};
}

frontend::Command HelpCommand() {
  return {"help",
          frontend::Task::kAbout,
          "explain a command, such as `cairn help store`",
          "Lists all commands, or explains one. --help after a command does the same.",
          {{"", "[COMMAND...]", ""}},
          {{"", {{"json", "", "describe all commands for programs, such as completion"}}}},
          "cairn help key",
          "0, or 2 if there is no such command."};
}

frontend::Command VersionCommand() {
  return {"version",           frontend::Task::kAbout,
          "print the version", "--version does the same.",
          {{"", "", ""}},      {},
          "cairn version",     "0."};
}

constexpr std::string_view kVersion = "cairn " CAIRN_VERSION "\n";

// The output of `etcd --version`, for tools that parse it. Our own version replaces the commit.
std::string EtcdVersion() {
  return "etcd Version: " + std::string(etcd::kServerVersion) +
         "\nGit SHA: cairn-" CAIRN_VERSION
         "\nGo Version: none\nGo OS/Arch: linux/" CAIRN_ARCHITECTURE "\n";
}

Request Print(std::string_view text) { return {Action::kPrint, std::string(text), {}, {}}; }

const frontend::Command* FindCommand(std::string_view name) {
  const auto found = std::ranges::find(AllCommands(), name, &frontend::Command::name);
  return found != AllCommands().end() ? &*found : nullptr;
}

// What follows a word that is no command: the program that has it, or the nearest command.
std::string AdviceOnWord(std::string_view word) {
  constexpr std::pair<std::string_view, std::string_view> kElsewhere[] = {
      {"put get set del delete txn watch lease lock elect compaction kv etcd etcdctl",
       "etcdctl reads and writes keys, as in `etcdctl put greeting hello`"},
      {"members endpoint", "`cairn member ls` lists the members"},
      {"alarm move-leader defrag", "`cairn store` has the verbs disarm, lead and compact"},
      {"s3 s3api aws mb", "any S3 client reaches objects, as in `aws --endpoint-url URL s3 ls`"},
      {"zk zookeeper zkcli", "any ZooKeeper client works, as in `zkCli.sh -server HOST:2181`"},
      {"sql sqlite sqlite3", "sqlite3 opens the link file of a `cairn volume`"},
      {"umount unmount", "`umount DIR` ends a mount"},
      {"auth role", "`cairn user` manages users and roles"},
      {"snapshot", "`cairn backup` saves the cluster, and `cairn fs snapshot` a file system"},
      {"start", "`cairn server` starts a member"},
      {"health", "`cairn status` shows the cluster's health"}};
  const std::string lower = absl::AsciiStrToLower(std::string(word));
  for (const auto& [words, advice] : kElsewhere) {
    if (std::ranges::count(Split(words, ' '), lower) > 0) return ": " + std::string(advice);
  }
  std::vector<std::string_view> names;
  names.reserve(AllCommands().size());
  for (const frontend::Command& command : AllCommands()) names.push_back(command.name);
  return config::DidYouMean(lower, names, "cairn ");
}

Status NoSuchCommand(const std::string& complaint, std::string_view word) {
  return Invalid(complaint + Quoted(word) + AdviceOnWord(word) + "; see `cairn help`");
}

// Each flag comes once, and as etcd's users know it: with its default.
std::string ServerFlagsHelp() {
  const std::vector<std::string_view> common = Split(
      "name data-dir config-file address listen-client-urls advertise-client-urls listen-peer-urls "
      "initial-advertise-peer-urls initial-cluster initial-cluster-state listen-zookeeper-urls "
      "listen-s3-urls listen-mount-urls disk cert-file key-file trusted-ca-file "
      "quota-backend-bytes auto-compaction-retention log-level",
      ' ');
  const auto lines_of = [](const config::FlagSpec& flag) {
    const std::string value = (flag.fallback.empty() ? "" : "=") + std::string(flag.fallback);
    return "  --" + std::string(flag.name) + value + "\n" + frontend::Wrapped("", flag.help, 8);
  };
  std::string text = "\nThe most used flags (the others follow by topic):\n";
  for (const std::string_view name : common) {
    // A build may leave out a service.
    if (const config::FlagSpec* flag = AllFlags().Find(name)) text += lines_of(*flag);
  }
  for (const config::FlagTable::Section& section : AllFlags().Sections()) {
    text += "\n" + std::string(section.heading) + "\n";
    for (const config::FlagSpec& flag : section.flags) {
      if (std::ranges::count(common, flag.name) == 0) text += lines_of(flag);
    }
  }
  return text;
}

Result<Request> PrintHelp(std::string_view name) {
  if (name.empty()) return Print(frontend::Overview(AllCommands()));
  const frontend::Command* command = FindCommand(name);
  if (command == nullptr) return NoSuchCommand("there is no help on ", name);
  return Print(frontend::HelpOf(*command) + (name == "server" ? ServerFlagsHelp() : ""));
}

Request PrintHelpAsJson() {
  // By FlagKind.
  constexpr std::string_view kValues[] = {"TEXT", "PATH", "LIST", "PATH...", "", "N", "TIME"};
  std::vector<frontend::Command> commands(AllCommands().begin(), AllCommands().end());
  frontend::Command& server = *std::ranges::find(commands, "server", &frontend::Command::name);
  server.verbs.front().operands = "";  // "[flags]" now follows from the groups
  for (const config::FlagTable::Section& section : AllFlags().Sections()) {
    server.flags.push_back({"", {}, section.heading.substr(0, section.heading.rfind(':'))});
    for (const config::FlagSpec& flag : section.flags) {
      server.flags.back().flags.push_back(
          {flag.name, kValues[static_cast<size_t>(flag.kind)], flag.help, flag.fallback});
    }
  }
  return Print(frontend::HelpAsJson(commands));
}

bool AsksForHelp(std::string_view argument) {
  return argument == "--help" || argument == "-h" || argument == "-help";
}

using config::FlagValues;

Result<FlagValues> ReadFile(const std::string& path, env::FileSystem& files) {
  auto text = ReadWholeFile(files, path);
  if (text.ok()) return config::ReadConfigFile(AllFlags(), *text, path);
  return Status(StatusCode::kInvalidArgument,
                "--config-file: cannot read " + Quoted(path) + ": " + text.status().message());
}

// The other settings, which a configuration file hides.
std::string Hidden(const FlagValues& given) {
  std::vector<std::string> names;
  for (const auto& [flag, setting] : given.given) {
    if (flag != "config-file") names.push_back(setting.shown);
  }
  return Join(names, ", ");
}

// `etcdctl member add` prints variables that tell a new member to join the cluster. If a
// configuration file hides them and does not set them itself, the member would start an empty
// cluster of its own.
Status CheckBeginning(const FlagValues& given, const FlagValues& file, const std::string& path) {
  const std::string state = absl::AsciiStrToLower(std::string(given.Get("initial-cluster-state")));
  const bool joins =
      (state == "existing" || state == "auto") && !file.Given("initial-cluster-state");
  const bool has_others = given.Get("initial-cluster").find(',') != std::string_view::npos &&
                          !file.Given("initial-cluster");
  if (!joins && !has_others) return OkStatus();
  std::vector<std::string> lines;
  for (const auto& [flag, setting] : given.given) {
    if (flag.starts_with("initial-") && !file.Given(flag)) {
      lines.push_back(flag + ": " + setting.value);
    }
  }
  return {StatusCode::kInvalidArgument,
          "--config-file=" + path + " hides " + Hidden(given) +
              ", and does not say itself which cluster this member begins or joins; write into "
              "the file: " +
              Join(lines, " and ")};
}

// Without a resolver, assume that a name may refer to any of the given hosts.
membership::LookUp AnyHost(const config::Config& config) {
  std::vector<std::string> hosts;
  hosts.reserve(config.advertise_peer_urls.size());
  for (const membership::Url& url : config.advertise_peer_urls) hosts.push_back(url.host);
  for (const membership::Member& member : config.initial_cluster) {
    for (const std::string& text : member.peer_urls) {
      if (const auto url = membership::ParseUrl(text); url.ok()) hosts.push_back(url->host);
    }
  }
  return [hosts](const std::string&) { return hosts; };
}

// For a member that has data: warns about settings that would be refused without data.
void WarnOfBeginning(const FlagValues& values, config::Config* config) {
  for (std::string& doubt : config->doubts) config->warnings.push_back(std::move(doubt));
  if (config->first_start.ok()) return;
  const auto again = config::MakeConfig(values, AnyHost(*config));
  if (!again.ok() || again->first_start.ok()) return;
  config->warnings.push_back("ignored, since the data directory says who this member is: " +
                             again->first_start.message());
}

struct Settings {
  FlagValues written;  // without what follows from --address
  FlagValues values;
  config::Config config;
};

// Reads and checks everything that the server would read, starting from `given`. Without existing
// data, this includes the settings for the first start. Otherwise the data directory replaces
// those.
Result<Settings> ReadSettings(const FlagValues& given, env::FileSystem& files,
                              const membership::LookUp& look_up) {
  const std::string path(given.Get("config-file"));
  auto values = path.empty() ? Result<FlagValues>(given) : ReadFile(path, files);
  if (!values.ok()) return values.status();
  if (!path.empty() && given.given.size() > 1) {
    values->warnings.push_back("--config-file is given, so these are ignored: " + Hidden(given));
  }
  const auto read = [&files](const std::string& name) { return ReadWholeFile(files, name); };
  for (const frontend::Service& service : AllServices()) {
    if (service.add_files == nullptr) continue;
    if (Status s = service.add_files(read, &*values); !s.ok()) return s;
  }
  FlagValues written = *values;
  if (Status s = config::FollowAddress(config::Runs::kMember, &*values); !s.ok()) return s;
  if (!values->Given("address")) written = *values;
  auto config = config::MakeConfig(*values);
  if (!config.ok()) return config.status();
  const auto is_new = config::DataDir::IsNew(files, *config);
  const bool begins = is_new.ok() && *is_new;
  if (begins) config = config::MakeConfig(*values, look_up);
  config->real_path = env::posix::RealPath;
  if (Status s = ConfigureServices(*values, read, &*config); !s.ok()) return s;
  if (begins) {
    if (Status s = config::DataDir::CheckPlaceBefore(files, *config); !s.ok()) return s;
    if (!config->doubts.empty()) {
      return Status(StatusCode::kInvalidArgument, config->doubts.front());
    }
    if (!config->first_start.ok()) return config->first_start;
    const Status hidden = path.empty() ? OkStatus() : CheckBeginning(given, *values, path);
    if (!hidden.ok()) return hidden;
  } else {
    WarnOfBeginning(*values, &*config);
  }
  return Settings{std::move(written), *std::move(values), *std::move(config)};
}

// The output of `cairn config`.
Result<Request> PrintSettings(Settings settings, env::FileSystem& files) {
  // The server would also fail here, for example on a data directory of etcd.
  const auto is_new = config::DataDir::IsNew(files, settings.config);
  if (!is_new.ok()) return is_new.status();
  for (const auto& [flag, setting] : settings.values.given) {
    if (IsUtf8(setting.value)) continue;
    return Status(StatusCode::kInvalidArgument,
                  setting.shown + "=" + Quoted(setting.value) +
                      " is not UTF-8 text, and a configuration file can hold nothing else");
  }
  // As keys, these would no longer follow a changed address.
  std::vector<std::string>& comments = settings.config.warnings;
  for (const auto& [flag, setting] : settings.values.given) {
    if (!settings.written.Given(flag))
      comments.push_back("follows: " + flag + ": " + setting.value);
  }
  settings.written.warnings = std::move(comments);
  return Print(config::ToConfigFile(settings.written));
}

// For `cairn server`, `witness` and `config`. `version` is the output of --version.
Result<Request> ReadServer(std::string_view command, std::span<const std::string> flags,
                           config::Environment environment, env::FileSystem& files,
                           const membership::LookUp& look_up, std::string_view version) {
  auto given = config::ReadFlags(AllFlags(), flags, environment);
  if (!given.ok()) return given.status();
  if (given->help) return PrintHelp(command);
  if (given->version) return Print(version);
  auto settings = ReadSettings(*given, files, look_up);
  if (!settings.ok()) return settings.status();
  if (command == "config") return PrintSettings(*std::move(settings), files);
  if (command == "witness") {
    settings->config.witness = true;
    // It has no clients, so it leaves their usual port to others.
    if (!settings->values.Given("listen-client-urls")) settings->config.listen_client_urls.clear();
  }
  return Request{Action::kServe, "", std::move(settings->config), {}};
}

Result<Request> ReadCall(Result<frontend::Invocation> call, const membership::LookUp& look_up) {
  if (!call.ok()) return call.status();
  call->services = AllServices;
  call->member_flags = &AllFlags();
  const std::string_view name = call->command->name;
  Request request;
  if (call->verb->run != nullptr) {
    request.action = Action::kRun;
    request.call = *std::move(call);
  } else if (name == "help") {
    if (call->On("json")) return PrintHelpAsJson();
    return PrintHelp(call->operands.empty() ? "" : call->operands.front());
  } else if (name == "restore") {
    auto flags = backup::ReadRestoreFlags(*call, look_up, &request.config);
    if (!flags.ok()) return flags.status();
    request.action = Action::kRestore;
    request.restore = *std::move(flags);
  } else {
    auto folder = offline::ReadFolderFlags(*call);
    if (!folder.ok()) return folder.status();
    request.action = name == "recover" ? Action::kRecover : Action::kVerify;
    request.folder = *std::move(folder);
  }
  return request;
}

}  // namespace

std::span<const frontend::Command> AllCommands() {
  static const std::vector<frontend::Command> kCommands = [] {
    std::vector<frontend::Command> all = {ServerCommand(),
                                          WitnessCommand(),
                                          ConfigCommand(),
                                          status::StatusCommand(),
                                          status::RaftCommand(),
                                          backup::BackupCommand(),
                                          backup::RepositoryCommand(),
                                          backup::RestoreCommand(),
                                          offline::VerifyCommand(),
                                          offline::RecoverCommand(),
                                          HelpCommand(),
                                          VersionCommand()};
    for (const frontend::Service& service : AllServices())
      all.insert(all.end(), service.commands.begin(), service.commands.end());
    all.push_back(settings::SettingsCommand());
    all.push_back(declare::ApplyCommand());
    all.push_back(StandaloneCommand());
    all.push_back(standby::StandbyCommand());
    return all;
  }();
  return kCommands;
}

Status CheckPlaces(const std::string& data_dir, const std::string& wal_dir) {
  if (wal_dir.empty()) return OkStatus();
  return member::CheckLogPlace(env::posix::RealPath(data_dir), env::posix::RealPath(wal_dir));
}

Status WithHelp(const Status& mistake, const frontend::Command& command) {
  if (mistake.message().find("`cairn help") != std::string::npos) return mistake;
  return Invalid(mistake.message() + "; see `cairn help " + std::string(command.name) + "`");
}

Result<Request> ReadCommandLine(std::span<const std::string> arguments,
                                config::Environment environment, env::FileSystem& files,
                                const membership::LookUp& look_up) {
  const std::string_view program = arguments.empty() ? std::string_view() : arguments.front();
  std::span<const std::string> rest = arguments.subspan(arguments.empty() ? 0 : 1);
  if (program.substr(program.rfind('/') + 1) == "etcd") {
    auto request = ReadServer("server", rest, environment, files, look_up, EtcdVersion());
    if (request.ok()) request->as_etcd = true;
    return request;
  }

  if (rest.empty()) return PrintHelp("");
  const std::string name = AsksForHelp(rest.front()) ? "help" : rest.front();
  rest = rest.subspan(1);
  if (name == "version" || name == "--version" || name == "-version") return Print(kVersion);
  if (name == "server" || name == "witness" || name == "config")
    return ReadServer(name, rest, environment, files, look_up, kVersion);
  const frontend::Command* command = FindCommand(name);
  if (command == nullptr) return NoSuchCommand("no command ", name);
  // The words after "--" belong to another program.
  if (std::any_of(rest.begin(), std::ranges::find(rest, "--"), AsksForHelp)) return PrintHelp(name);
  auto request = ReadCall(frontend::Parse(*command, rest, environment), look_up);
  return request.ok() ? std::move(request) : WithHelp(request.status(), *command);
}

}  // namespace cairn::cli
