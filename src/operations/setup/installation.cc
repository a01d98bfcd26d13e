#include "src/operations/setup/installation.h"

#include <absl/strings/str_replace.h>

#include <csignal>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/env/posix/real_env.h"

namespace cairn::setup {
namespace {

constexpr char kOriginOfSettings[] =
    "From `cairn init` or `cairn join`. After a change, restart the service.";
// A member that needs a large snapshot takes longer, and goes on without the command.
constexpr env::Duration kTimeoutToStart = env::seconds(120);
// More than the units' TimeoutStopSec.
constexpr env::Duration kTimeoutToStop = env::seconds(200);

std::string ToYaml(const std::string& comment, const Settings& settings) {
  std::string text = "# " + comment + "\n";
  for (const auto& [flag, value] : settings) {
    if (!value.empty()) text += flag + ": " + Quoted(value) + "\n";
  }
  return text;
}

std::string ForShell(const std::string& word) {
  return "'" + absl::StrReplaceAll(word, {{"'", "'\\''"}}) + "'";
}

// DeadlineExceeded: systemd goes on with the job.
Status Systemctl(const std::string& verb, const std::string& unit, env::Duration timeout,
                 bool shows_errors = true) {
  env::posix::ChildOptions options;
  options.program = "/bin/systemctl";
  options.argv = {"systemctl", "--quiet", verb, unit};
  if (shows_errors) options.descriptors = {{2, 2}};
  const auto child = env::posix::Child::Start(options);
  if (!child.ok()) return child.status();
  const std::optional<env::posix::ChildExit> end = AwaitChild(**child, timeout);
  if (end && end->ok()) return OkStatus();
  return {end ? StatusCode::kFailedPrecondition : StatusCode::kDeadlineExceeded,
          "`systemctl " + verb + " " + unit + (end ? "` has failed" : "` has not finished yet") +
              "; see `journalctl -u " + unit + "`"};
}

}  // namespace

Result<Machine> MachineAt(const frontend::Invocation& call) {
  Machine machine{call.Has("prefix") ? env::posix::RealPath(call.Get("prefix")) : ""};
  if (machine.prefix.empty() && env::posix::OwnAccount().user != 0)
    return Invalid("run this as root, or give --prefix");
  if (machine.prefix.find(',') != std::string::npos)
    return Invalid("--prefix may have no comma, because that separates disks");
  return machine;
}

Result<std::unique_ptr<env::FileLock>> LockMachine(env::FileSystem& files, const Machine& machine) {
  const std::string folder = machine.prefix + "/etc/cairn";
  if (Status s = env::posix::MakePublicFolder(folder); !s.ok()) return s;
  auto lock = files.Lock(folder + "/.lock");
  if (lock.status().code() != StatusCode::kUnavailable) return lock;
  return Invalid("another `cairn init`, `join` or `leave` runs on this machine");
}

env::posix::ChildOptions OwnProgram(std::vector<std::string> arguments) {
  env::posix::ChildOptions options;
  options.program = env::posix::RealPath("/proc/self/exe");
  options.argv = std::move(arguments);
  options.argv.insert(options.argv.begin(), "cairn");
  options.folder = "/";
  return options;
}

std::optional<env::posix::ChildExit> AwaitChild(env::posix::Child& child, env::Duration timeout) {
  env::posix::RealEnv real;
  const env::Time until = real.loop().NowExact() + timeout;
  while (!child.Poll() && real.loop().NowExact() < until)
    real.loop().RunTurn(env::milliseconds(10));
  return child.Poll();
}

void EndChild(env::posix::Child& child) {
  child.Signal(SIGTERM);
  AwaitChild(child, env::seconds(30));
}

void Pause(env::Duration time) {
  env::posix::RealEnv real;
  for (const env::Time until = real.loop().NowExact() + time; real.loop().NowExact() < until;)
    real.loop().RunTurn(env::milliseconds(50));
}

Installation::Installation(env::FileSystem& files, const Machine& machine, pki::Role role)
    : Layout(machine.prefix, role), files_(files), machine_(machine), pki_(files, pki_dir()) {}

config::Runs Installation::process() const {
  if (is_member()) return config::Runs::kMember;
  return role() == pki::Role::kWorker ? config::Runs::kWorker : config::Runs::kDataNode;
}

std::vector<std::string> Installation::disks() const {
  if (role() == pki::Role::kWorker) return {};
  return machine_.disks.empty() ? std::vector(1, default_disk()) : machine_.disks;
}

Status Installation::FindUser() {
  if (!machine_.prefix.empty()) return OkStatus();
  const auto found = env::posix::FindAccount(role() == pki::Role::kWorker ? unit() : "cairn");
  if (!found) return Invalid("Cairn's users are missing; install its package, or give --prefix");
  account_ = *found;
  return OkStatus();
}

Status Installation::MakeFolders() const {
  if (Status s = env::posix::MakeFolderFor(home(), account_); !s.ok()) return s;
  if (role() == pki::Role::kWorker || finished()) return OkStatus();
  for (const std::string& disk : machine_.disks) {
    if (Status s = env::posix::MakeFolderFor(disk, account_); !s.ok()) return s;
  }
  const env::posix::ActingAs owner(account_);
  return machine_.disks.empty() ? files_.CreateDirectories(disks().front()) : OkStatus();
}

// A node beside a member takes its address from there, so a move changes one line.
Settings::value_type Installation::AddressSetting() const {
  const std::string members = machine_.prefix + "/etc/cairn.yml";
  const Result<std::string> text = env::ReadWholeFile(files_, members);
  const bool follows = text.ok()
                           ? OrEmpty(config::ReadAddressFrom(*text, members)) == machine_.address
                           : machine_.gets_member;
  if (follows && !is_member()) return {"address-from", members};
  return {"address", machine_.address};
}

Settings Installation::CommonSettings() const {
  Settings settings = {AddressSetting(), {"pki-dir", pki_dir()}};
  if (role() != pki::Role::kWorker) settings.emplace_back("disk", Join(disks(), ","));
  if (role() != pki::Role::kWorker && !machine_.zone.empty())
    settings.emplace_back("zone", machine_.zone);
  return settings;
}

Settings Installation::MemberSettings() const {
  Settings settings = CommonSettings();
  settings.insert(settings.begin(), {"name", machine_.name});
  settings.insert(
      settings.end(),
      {{"data-dir", data_dir()}, {"audit-log", home() + "/audit"}, {"log-format", "text"}});
  if (!machine_.master_key_file.empty())
    settings.emplace_back("master-key-file", machine_.master_key_file);
  return settings;
}

// The member keeps its own URL first in the file `endpoints`, so these follow a new address.
Status Installation::WriteClientFiles() const {
  const auto read = [this](const std::string& file) {
    const env::posix::ActingAs owner(account_);
    return pki_.Read(file);
  };
  const Result<std::string> authorities = read("ca.pem");
  if (!authorities.ok()) return authorities.status();
  if (Status s = env::posix::ReplacePublicFile(EtcFile("ca.pem"), *authorities); !s.ok()) return s;
  const std::string trusted = ForShell(EtcFile("ca.pem"));
  const std::string script = Join(
      {"# Makes this machine's root the cluster's root, for cairn and etcdctl.", "ETCDCTL_API=3",
       "ETCDCTL_ENDPOINTS=\"$(cat " + ForShell(pki_.PathOf("endpoints")) + ")\"",
       "ETCDCTL_CACERT=" + trusted, "ETCDCTL_CERT=" + ForShell(pki_.PathOf("root.pem")),
       "ETCDCTL_KEY=" + ForShell(pki_.PathOf("root.key")), "AWS_CA_BUNDLE=" + trusted,
       R"(AWS_ENDPOINT_URL="${ETCDCTL_ENDPOINTS%%,*}")",
       "AWS_ENDPOINT_URL=\"${AWS_ENDPOINT_URL%:*}:9000\"\n"},
      "\nexport ");
  const Settings client = {{"endpoints-file", pki_.PathOf("endpoints")},
                           // For users who may not read that file.
                           {"endpoints", OrEmpty(read("endpoints"))},
                           {"cacert", EtcFile("ca.pem")},
                           {"cert", pki_.PathOf("root.pem")},
                           {"key", pki_.PathOf("root.key")}};
  const std::string comment = "Makes this machine's root the cluster's root, for Cairn's commands.";
  for (const auto& [file, text] :
       Settings{{"client.sh", script}, {"client.yml", ToYaml(comment, client)}}) {
    // The operator may have edited those of a finished installation.
    if (finished() && files_.Exists(EtcFile(file))) continue;
    if (Status s = env::posix::ReplacePublicFile(EtcFile(file), text); !s.ok()) return s;
  }
  return OkStatus();
}

Status Installation::FinishMember(Settings settings) const {
  if (Status s = WriteClientFiles(); !s.ok()) return s;
  // A machine that loses its data must not begin a new cluster, which would be open.
  settings.emplace_back("initial-cluster-state", "existing");
  return env::posix::ReplacePublicFile(config_file(), ToYaml(kOriginOfSettings, settings));
}

Status Installation::FinishNode(const std::string& node_token) const {
  if (Status s = env::ReplaceFile(files_, token_file(), node_token); !s.ok() || finished())
    return s;
  const Status named =
      env::posix::ReplacePublicFile(defaults_file(), "FLAGS=--config-file=" + config_file() + "\n");
  if (!named.ok()) return named;
  Settings settings = CommonSettings();
  settings.emplace_back("token", token_file());
  settings.emplace_back(role() == pki::Role::kWorker ? "scratch" : "data-dir", home());
  return env::posix::ReplacePublicFile(config_file(), ToYaml(kOriginOfSettings, settings));
}

bool Installation::HasSystemd() const {
  return machine_.prefix.empty() && files_.Exists("/run/systemd/system");
}

Status Installation::Enable() const {
  return HasSystemd() && machine_.starts ? Systemctl("enable", unit(), kTimeoutToStart)
                                         : OkStatus();
}

Status Installation::Start(bool restart) const {
  if (!HasSystemd() || !machine_.starts) {
    frontend::Say("Start the " + name() + " with: " +
                  (machine_.prefix.empty() ? "systemctl enable --now " + unit()
                                           : "cairn " + (is_member() ? "server" : name()) +
                                                 " --config-file=" + ForShell(config_file())));
    return OkStatus();
  }
  frontend::Say("Starting the " + name() + ". If this takes long, see `journalctl -u " + unit() +
                "`.");
  const Status started = Systemctl(restart ? "restart" : "start", unit(), kTimeoutToStart);
  if (started.ok()) return started;
  return Invalid("the " + name() + " is set up, but " + started.message() +
                 ". systemd keeps trying, and `cairn leave` takes this machine out again");
}

Status Installation::Stop(const std::string& lock_file) const {
  if (HasSystemd()) {
    for (const char* verb : {"disable", "stop"}) {
      if (Status s = Systemctl(verb, unit(), kTimeoutToStop); !s.ok()) return s;
    }
    // A removed member ends with status 3, so its unit would stay in the list of failed ones.
    (void)Systemctl("reset-failed", unit(), kTimeoutToStop, /*shows_errors=*/false);
  }
  if (!env::posix::TerminateHolderOf(lock_file)) return OkStatus();
  for (int tenths = 0; tenths < 600; ++tenths) {
    if (!env::posix::HolderOf(lock_file)) return OkStatus();
    Pause(env::milliseconds(100));
  }
  return Invalid("the " + name() + " does not end; stop the process that has " + lock_file);
}

}  // namespace cairn::setup
