#include "src/program/cli/command_line.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <array>
#include <optional>
#include <string_view>
#include <utility>

#include "src/base/text.h"
#include "src/cluster/member/log_folder.h"
#include "src/program/cli/backup_command.h"
#include "src/program/cli/services.h"
#include "src/program/cli/status_command.h"
#include "src/program/cli/store_command.h"
#include "src/program/config/data_dir.h"
#include "src/services/common/config/flags.h"
#include "src/services/etcd/api/version.h"

namespace cairn::cli {
namespace {

#if defined(__x86_64__)
#define CAIRN_ARCHITECTURE "amd64"
#elif defined(__aarch64__)
#define CAIRN_ARCHITECTURE "arm64"
#else
#define CAIRN_ARCHITECTURE "unknown"
#endif

constexpr std::string_view kUsageBeginning =
    "usage: cairn COMMAND\n"
    "\n"
    "  server [flags]   run a member of a cluster (flags, environment and file as for etcd)\n"
    "  witness [flags]  run a member that only votes, so that two machines are enough\n"
    "  status [flags]   show the members of a running cluster, what is wrong and what to do\n"
    "  store VERB       create, list, move and remove named stores: separate etcds in a cluster\n"
    "  verify [flags]   read a stopped member's data and report damage (--data-dir, --wal-dir)\n"
    "  recover [flags]  after the permanent loss of a majority: turn the survivor into a new\n"
    "                   cluster of one member; shows what may be lost, and needs --yes\n"
    "  backup FILE [flags]\n"
    "                   save all stores of a running cluster in one file\n"
    "  restore FILE [flags]\n"
    "                   make a member of a new cluster from a backup, of cairn or of etcd\n";
// The commands of the services come between these two.
constexpr std::string_view kUsageEnd =
    "  config [flags]   check the settings that `server` would read (flags, environment, file)\n"
    "                   and print them as one configuration file\n"
    "  help COMMAND     the flags of a command\n"
    "  version          the version (also --version)\n"
    "\n"
    "If the program is installed as etcd, it takes the server's flags directly.\n";

constexpr std::string_view kServerUsage =
    "usage: cairn server [flags]\n"
    "\n"
    "Runs one member until SIGTERM or SIGINT. Each flag can also be set as an\n"
    "environment variable (ETCD_DATA_DIR for --data-dir) or in the file given with\n"
    "--config-file. Flags take precedence over variables. They are shown with their\n"
    "defaults.\n"
    "\n"
    "Exit status: 0 after a signal. 1 if the member cannot start. 2 if a setting is\n"
    "wrong. 3 if it is no longer a member of its cluster.\n";

constexpr std::string_view kWitnessUsage =
    "usage: cairn witness [flags]\n"
    "\n"
    "Runs a witness until SIGTERM or SIGINT: the third member beside two machines that run\n"
    "`cairn server`. It votes, keeps no data, serves no clients and never leads. List it in\n"
    "--initial-cluster, or add it with `etcdctl member add`. See docs/operating/witness.md.\n"
    "\n"
    "It reads flags, environment and file like `cairn server`, and ignores the settings for data\n"
    "and clients. Give it the same timeouts and peer TLS flags as the others, and these:\n"
    "\n"
    "  --name NAME      its name in --initial-cluster\n"
    "  --data-dir DIR   where it keeps its votes\n"
    "  --initial-cluster MEMBERS\n"
    "                   all members, itself included\n"
    "  --listen-peer-urls URLS\n"
    "                   where it listens for the others\n"
    "  --initial-advertise-peer-urls URLS\n"
    "                   where the others reach it\n"
    "  --listen-metrics-urls URLS\n"
    "                   where it answers /health and /metrics\n"
    "\n"
    "Exit status: as for `cairn server`.\n";

constexpr std::string_view kConfigUsage =
    "usage: cairn config [flags]\n"
    "\n"
    "Takes the flags of `cairn server` and reads the same environment and file. Prints the\n"
    "settings as one configuration file, with warnings as comments. Starts nothing and writes\n"
    "nothing.\n"
    "\n"
    "  cairn config --config-file=FILE   check a file\n"
    "  cairn config > FILE               make a file from the environment, for example from\n"
    "                                    the variables that `etcdctl member add` prints\n"
    "\n"
    "Exit status: 0 if `cairn server` would accept the settings, 2 if not; stderr says why. Does\n"
    "not check whether ports are free and log files can be opened.\n";

constexpr std::string_view kVerifyUsage =
    "usage: cairn verify --data-dir=DIR [--wal-dir=DIR]\n"
    "\n"
    "Reads all data of a stopped member, and reports what is damaged and how to repair it.\n"
    "Changes nothing. Run it as the member's user.\n"
    "\n"
    "  --data-dir DIR   the member's data directory\n"
    "  --wal-dir DIR    the directory of its log, if the member uses this flag\n"
    "\n"
    "Exit status: 0 if nothing is damaged. 1 if something is damaged or cannot be read. 2 if a\n"
    "flag is wrong, the directory holds no member, or the member is running.\n";

constexpr std::string_view kRecoverUsage =
    "usage: cairn recover --data-dir=DIR [flags]\n"
    "\n"
    "Turns the survivor of a cluster that has lost its majority for good into a new cluster of\n"
    "one member. Stop the member first, and run this as the member's user. Without --yes it only\n"
    "shows what it would do and what may be lost.\n"
    "\n"
    "If there are several survivors, choose the one whose last entry has the highest term. If the\n"
    "terms are equal, choose the highest number. Never start the other members with their old\n"
    "data again. Add new members instead (etcdctl member add). See docs/operating/recovery.md.\n"
    "\n"
    "  --data-dir DIR   the member's data directory\n"
    "  --wal-dir DIR    the directory of its log, if the member uses this flag\n"
    "  --initial-advertise-peer-urls URLS\n"
    "                   the member's new peer URLs, if a copy of it continues elsewhere; new\n"
    "                   members will contact it there\n"
    "  --yes            do it\n"
    "\n"
    "Exit status: 0 if it is done or there is nothing to do. 1 if nothing was changed, or if it\n"
    "failed midway; the message says which, and you can run it again. 2 if a flag is wrong, the\n"
    "directory holds no member, or the member is running.\n";

constexpr std::string_view kVersion = "cairn " CAIRN_VERSION "\n";

// The output of `etcd --version`, for tools that parse it. Our own version replaces the commit.
std::string EtcdVersion() {
  return "etcd Version: " + std::string(etcd::kServerVersion) +
         "\nGit SHA: cairn-" CAIRN_VERSION
         "\nGo Version: none\nGo OS/Arch: linux/" CAIRN_ARCHITECTURE "\n";
}

Request Print(std::string_view text) { return {Action::kPrint, std::string(text), {}, {}}; }

Request PrintServerHelp() { return Print(std::string(kServerUsage) + AllFlags().Help()); }

Request PrintUsage() {
  std::string text(kUsageBeginning);
  for (const frontend::Service& service : AllServices()) {
    for (const frontend::Command& command : service.commands) text += command.summary;
  }
  return Print(text + std::string(kUsageEnd));
}

const frontend::Command* FindCommand(std::string_view name) {
  for (const frontend::Service& service : AllServices()) {
    for (const frontend::Command& command : service.commands) {
      if (command.name == name) return &command;
    }
  }
  return nullptr;
}

Result<Request> PrintHelp(std::string_view topic) {
  if (topic == "server") return PrintServerHelp();
  if (topic == "status") return Print(StatusUsage());
  if (topic == "store") return Print(StoreUsage());
  if (topic == "witness") return Print(kWitnessUsage);
  if (topic == "config") return Print(kConfigUsage);
  if (topic == "verify") return Print(kVerifyUsage);
  if (topic == "recover") return Print(kRecoverUsage);
  if (topic == "backup") return Print(BackupUsage());
  if (topic == "restore") return Print(RestoreUsage());
  if (const frontend::Command* command = FindCommand(topic)) return Print(command->usage());
  if (topic.empty() || topic == "help" || topic == "version") return PrintUsage();
  return Status(StatusCode::kInvalidArgument,
                "there is no help on " + Quoted(topic) + "; see `cairn help`");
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
  const bool joins = state == "existing" && !file.Given("initial-cluster-state");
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
  auto config = config::MakeConfig(*values);
  if (!config.ok()) return config.status();
  const auto is_new = config::DataDir::IsNew(files, *config);
  const bool begins = is_new.ok() && *is_new;
  if (begins) config = config::MakeConfig(*values, look_up);
  for (const frontend::Service& service : AllServices()) {
    if (service.configure == nullptr) continue;
    auto setup = service.configure(*values, read, &*config);
    if (!setup.ok()) return setup.status();
    config->services.push_back(*std::move(setup));
  }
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
  return Settings{*std::move(values), *std::move(config)};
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
  settings.values.warnings = std::move(settings.config.warnings);
  return Print(config::ToConfigFile(settings.values));
}

// Checks them in the same way as the server.
Result<std::vector<std::string>> ReadPeerUrls(const std::string& value) {
  const std::array<std::string, 1> flag = {"--initial-advertise-peer-urls=" + value};
  auto values = config::ReadFlags(config::ProcessFlags(), flag, {});
  if (!values.ok()) return values.status();
  auto config = config::MakeConfig(*values);
  if (!config.ok()) return config.status();
  return TextsOf(config->advertise_peer_urls);
}

// Accepts --name=value and --name value, with one dash or two, like the server.
Result<FolderFlags> ReadFolderFlags(std::span<const std::string> flags, bool recover) {
  FolderFlags folder;
  std::string peer_urls;
  for (size_t i = 0; i < flags.size(); ++i) {
    std::string_view name = flags[i];
    name.remove_prefix(std::min(name.size(), name.find_first_not_of('-')));
    if (recover && name == "yes" && flags[i].starts_with('-')) {
      folder.yes = true;
      continue;
    }
    const size_t equals = name.find('=');
    std::optional<std::string> value;
    if (equals != std::string_view::npos) value = std::string(name.substr(equals + 1));
    name = name.substr(0, equals);
    const bool place = recover && name == "initial-advertise-peer-urls";
    std::string* const to = name == "data-dir"  ? &folder.data_dir
                            : name == "wal-dir" ? &folder.wal_dir
                            : place             ? &peer_urls
                                                : nullptr;
    if (to == nullptr || !flags[i].starts_with('-')) {
      return Status(StatusCode::kInvalidArgument, "no flag " + Quoted(flags[i]) +
                                                      "; see `cairn help " +
                                                      (recover ? "recover`" : "verify`"));
    }
    if (!value && ++i < flags.size()) value = flags[i];
    if (!value || value->empty()) {
      return Status(StatusCode::kInvalidArgument, "--" + std::string(name) + " needs a value");
    }
    *to = place ? *value : env::NormalPath(*value);
  }
  if (folder.data_dir.empty()) {
    return Status(StatusCode::kInvalidArgument, "--data-dir is missing");
  }
  if (!folder.wal_dir.empty()) {
    if (Status s = member::CheckLogPlace(folder.data_dir, folder.wal_dir); !s.ok()) return s;
  }
  if (!peer_urls.empty()) {
    auto urls = ReadPeerUrls(peer_urls);
    if (!urls.ok()) return urls.status();
    folder.peer_urls = *std::move(urls);
  }
  return folder;
}

// For `cairn server` or, with `print`, for `cairn config`. `version` is the output of --version.
Result<Request> ReadServer(std::span<const std::string> flags, config::Environment environment,
                           env::FileSystem& files, const membership::LookUp& look_up,
                           std::string_view version, bool print = false) {
  auto given = config::ReadFlags(AllFlags(), flags, environment);
  if (!given.ok()) return given.status();
  if (given->help) return print ? Print(kConfigUsage) : PrintServerHelp();
  if (given->version) return Print(version);
  auto settings = ReadSettings(*given, files, look_up);
  if (!settings.ok()) return settings.status();
  if (print) return PrintSettings(*std::move(settings), files);
  return Request{Action::kServe, "", std::move(settings->config), {}};
}

Result<Request> ReadWitness(std::span<const std::string> flags, config::Environment environment,
                            env::FileSystem& files, const membership::LookUp& look_up) {
  const auto given = config::ReadFlags(AllFlags(), flags, environment);
  if (!given.ok()) return given.status();
  if (given->help || given->version) return Print(given->help ? kWitnessUsage : kVersion);
  auto settings = ReadSettings(*given, files, look_up);
  if (!settings.ok()) return settings.status();
  settings->config.witness = true;
  // It has no clients, so it leaves their usual port to others.
  if (!settings->values.Given("listen-client-urls")) settings->config.listen_client_urls.clear();
  return Request{Action::kServe, "", std::move(settings->config), {}};
}

}  // namespace

Result<Request> ReadCommandLine(std::span<const std::string> arguments,
                                config::Environment environment, env::FileSystem& files,
                                const membership::LookUp& look_up) {
  const std::string_view program = arguments.empty() ? std::string_view() : arguments.front();
  const std::span<const std::string> rest = arguments.subspan(arguments.empty() ? 0 : 1);
  if (program.substr(program.rfind('/') + 1) == "etcd") {
    auto request = ReadServer(rest, environment, files, look_up, EtcdVersion());
    if (request.ok()) request->as_etcd = true;
    return request;
  }

  if (rest.empty()) return PrintUsage();
  const std::string_view command = rest.front();
  if (command == "server" || command == "config") {
    return ReadServer(rest.subspan(1), environment, files, look_up, kVersion, command == "config");
  }
  if (command == "status" || command == "store" || command == "backup") {
    if (std::ranges::any_of(rest.subspan(1), AsksForHelp)) return PrintHelp(command);
    if (command == "backup") return Request{Action::kBackup, "", {}, {}};
    return Request{command == "store" ? Action::kStore : Action::kStatus, "", {}, {}};
  }
  if (command == "witness") return ReadWitness(rest.subspan(1), environment, files, look_up);
  if (command == "verify" || command == "recover") {
    if (std::ranges::any_of(rest.subspan(1), AsksForHelp)) return PrintHelp(command);
    const bool recover = command == "recover";
    auto folder = ReadFolderFlags(rest.subspan(1), recover);
    if (!folder.ok()) return folder.status();
    return Request{recover ? Action::kRecover : Action::kVerify, "", {}, *std::move(folder)};
  }
  if (command == "restore") {
    if (std::ranges::any_of(rest.subspan(1), AsksForHelp)) return PrintHelp(command);
    Request request;
    request.action = Action::kRestore;
    auto flags = ReadRestoreFlags(rest.subspan(1), look_up, &request.config);
    if (!flags.ok()) return flags.status();
    request.restore = *std::move(flags);
    return request;
  }
  if (const frontend::Command* own = FindCommand(command)) {
    // The words after "--" belong to another program.
    if (std::any_of(rest.begin(), std::ranges::find(rest, "--"), AsksForHelp)) {
      return PrintHelp(command);
    }
    Request request;
    request.action = Action::kOfService;
    request.command = own;
    return request;
  }
  if (command == "version" || command == "--version" || command == "-version")
    return Print(kVersion);
  if (command == "help" || AsksForHelp(command)) {
    return PrintHelp(rest.size() > 1 ? rest[1] : std::string());
  }
  return Status(StatusCode::kInvalidArgument,
                "no command " + Quoted(command) + "; see `cairn help`");
}

}  // namespace cairn::cli
