#include "src/services/pki/installation.h"

#include <absl/strings/str_replace.h>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/env/posix/child.h"
#include "src/env/posix/real_env.h"
#include "src/services/common/command.h"
#include "src/services/common/config/address.h"

namespace cairn::pki {
namespace {

constexpr char kOriginOfSettings[] =
    "From `cairn init` or `cairn join`. After a change, restart the service.";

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

Status Systemctl(const std::string& verb, const std::string& unit) {
  env::posix::ChildOptions options;
  options.program = "/bin/systemctl";
  options.argv = {"systemctl", "--quiet", verb, unit};
  options.descriptors = {{2, 2}};
  const auto child = env::posix::Child::Start(options);
  if (!child.ok() || (*child)->Wait().ok()) return child.status();
  return Invalid("the service is set up, but does not start; see `journalctl -u " + unit + "`");
}

}  // namespace

Installation::Installation(env::FileSystem& files, const Machine& machine, Role role)
    : files_(files),
      machine_(machine),
      role_(role),
      unit_(role == Role::kMember ? "cairn" : "cairn-" + NameOf(role)),
      home_(machine.prefix + "/var/lib/" + unit_),
      config_file_(role == Role::kMember ? machine.prefix + "/etc/cairn.yml"
                                         : EtcFile(NameOf(role) + ".yml")),
      pki_(files, home_ + "/pki") {}

Status Installation::Prepare() {
  if (machine_.prefix.empty()) {
    const auto found = env::posix::FindAccount(role_ == Role::kWorker ? unit_ : "cairn");
    if (!found) return Invalid("Cairn's users are missing; install its package, or give --prefix");
    account_ = *found;
  }
  for (const std::string& file : {config_file_, EtcFile(NameOf(role_) + ".token")}) {
    if (files_.Exists(file) && !files_.Exists(pki_.PathOf("peer-ca.pem")))
      return Invalid(file + " is from another installation; remove it if that is gone for good");
  }
  if (Status s = env::posix::MakeFolderFor(home_, account_); !s.ok()) return s;
  if (role_ == Role::kWorker || finished()) return OkStatus();
  for (const std::string& disk : machine_.disks) {
    if (Status s = env::posix::MakeFolderFor(disk, account_); !s.ok()) return s;
  }
  const env::posix::ActingAs owner(account_);
  return machine_.disks.empty() ? files_.CreateDirectories(home_ + "/objects") : OkStatus();
}

Status Installation::CheckPorts() const {
  if (finished()) return OkStatus();
  env::posix::RealEnv real;
  for (const config::UsualPort& port : config::kUsualPorts) {
    if (static_cast<Role>(port.process) != role_) continue;
    const std::string url = UrlOf(config::ListenHost(machine_.address), port.number);
    const auto listener = real.env().network.Listen({url.substr(url.find("//") + 2)},
                                                    [](const std::unique_ptr<env::Stream>&) {});
    if (!listener.ok())
      return Invalid(listener.status().message() + "; free that port, or give another --address");
  }
  return OkStatus();
}

// A node beside a member takes its address from there, so a move changes one line.
Settings::value_type Installation::AddressSetting() const {
  const std::string members = machine_.prefix + "/etc/cairn.yml";
  const Result<std::string> text = env::ReadWholeFile(files_, members);
  const Result<std::string> its = text.ok() ? config::ReadAddressFrom(*text, members) : text;
  const bool follows = text.ok() ? its.ok() && *its == machine_.address : machine_.gets_member;
  if (follows && role_ != Role::kMember) return {"address-from", members};
  return {"address", machine_.address};
}

Settings Installation::CommonSettings() const {
  Settings settings = {AddressSetting(), {"pki-dir", home_ + "/pki"}};
  if (role_ != Role::kWorker) {
    const std::string disks = Join(machine_.disks, ",");
    settings.emplace_back("disk", disks.empty() ? home_ + "/objects" : disks);
    settings.emplace_back("zone", machine_.zone);
  }
  return settings;
}

Settings Installation::MemberSettings(const std::string& other_members,
                                      int64_t lifetime_seconds) const {
  Settings settings = CommonSettings();
  settings.insert(settings.begin(), {"name", machine_.name});
  settings.insert(settings.end(), {{"data-dir", data_dir()},
                                   {"audit-log", home_ + "/audit"},
                                   {"log-format", "text"},
                                   {"certificate-lifetime", std::to_string(lifetime_seconds) + "s"},
                                   {"initial-cluster", other_members}});
  std::erase_if(settings, [](const auto& setting) { return setting.second.empty(); });
  return settings;
}

// The member keeps its own URL first in the file `endpoints`, so these follow a new address.
Status Installation::WriteClientFiles() const {
  const std::string trusted = ForShell(EtcFile("ca.pem"));
  const std::string script = Join(
      {"# Makes this machine's root the cluster's root, for cairn and etcdctl.", "ETCDCTL_API=3",
       "ETCDCTL_ENDPOINTS=\"$(cat " + ForShell(pki_.PathOf("endpoints")) + ")\"",
       "ETCDCTL_CACERT=" + trusted, "ETCDCTL_CERT=" + ForShell(pki_.PathOf("root.pem")),
       "ETCDCTL_KEY=" + ForShell(pki_.PathOf("root.key")), "AWS_CA_BUNDLE=" + trusted,
       R"(AWS_ENDPOINT_URL="${ETCDCTL_ENDPOINTS%%,*}")",
       "AWS_ENDPOINT_URL=\"${AWS_ENDPOINT_URL%:*}:9000\"\n"},
      "\nexport ");
  if (Status s = env::posix::ReplacePublicFile(EtcFile("client.sh"), script); !s.ok()) return s;
  const Settings client = {{"endpoints-file", pki_.PathOf("endpoints")},
                           {"endpoints", UrlOf(machine_.address, kClientPort)},
                           {"cacert", EtcFile("ca.pem")},
                           {"cert", pki_.PathOf("root.pem")},
                           {"key", pki_.PathOf("root.key")}};
  return env::posix::ReplacePublicFile(
      EtcFile("client.yml"),
      ToYaml("Makes this machine's root the cluster's root, for Cairn's commands.", client));
}

Status Installation::FinishMember(Settings settings, const std::string& authorities) const {
  if (Status s = env::posix::ReplacePublicFile(EtcFile("ca.pem"), authorities); !s.ok()) return s;
  if (Status s = WriteClientFiles(); !s.ok()) return s;
  // A machine that loses its data must not begin a new cluster, which would be open.
  settings.emplace_back("initial-cluster-state", "existing");
  return env::posix::ReplacePublicFile(config_file_, ToYaml(kOriginOfSettings, settings));
}

Status Installation::FinishNode(const std::string& node_token) const {
  const std::string token_file = EtcFile(NameOf(role_) + ".token");
  if (Status s = env::ReplaceFile(files_, token_file, node_token); !s.ok() || finished()) return s;
  const Status named = env::posix::ReplacePublicFile(machine_.prefix + "/etc/default/" + unit_,
                                                     "FLAGS=--config-file=" + config_file_ + "\n");
  if (!named.ok()) return named;
  Settings settings = CommonSettings();
  settings.emplace_back("token", token_file);
  settings.emplace_back(role_ == Role::kWorker ? "scratch" : "data-dir", home_);
  return env::posix::ReplacePublicFile(config_file_, ToYaml(kOriginOfSettings, settings));
}

Status Installation::Start(bool restart) const {
  const std::string role = NameOf(role_);
  const bool has_systemd = machine_.prefix.empty() && files_.Exists("/run/systemd/system");
  if (!has_systemd || !machine_.starts) {
    frontend::Say("Start the " + role + " with: " +
                  (machine_.prefix.empty() ? "systemctl enable --now " + unit_
                                           : "cairn " + (role_ == Role::kMember ? "server" : role) +
                                                 " --config-file=" + ForShell(config_file_)));
    return OkStatus();
  }
  frontend::Say("Starting the " + role + ". If this takes long, see `journalctl -u " + unit_ +
                "`.");
  const Status enabled = Systemctl("enable", unit_);
  return enabled.ok() ? Systemctl(restart ? "restart" : "start", unit_) : enabled;
}

}  // namespace cairn::pki
