// Each step may be repeated, so the same command finishes what a killed one has begun.
#include "src/services/pki/join_command.h"

#include <csignal>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/cluster/datadir/identity.h"
#include "src/env/posix/child.h"
#include "src/env/posix/guard/names.h"
#include "src/objects/remote/token.h"
#include "src/services/common/client/options.h"
#include "src/services/common/config/values.h"
#include "src/services/pki/installation.h"
#include "src/services/pki/member_calls.h"

namespace cairn::pki {
namespace {

using env::posix::ActingAs;
using frontend::Invocation;
using frontend::Say;

constexpr char kSeeReplacing[] = "; see docs/operating/setup.md#replacing-a-machine";

// 0 if it is no time.
int64_t SecondsIn(std::string_view text) {
  return config::ParseDuration(text).value_or(env::Duration(0)) / env::seconds(1);
}

Status CheckHost(const std::string& host) {
  if (IsHost(host)) return OkStatus();
  return Invalid(Quoted(host) + " is not the host name or IP address of a machine");
}

// `token` is null for the first machine.
Result<std::string> OwnAddress(const Invocation& call, const JoinToken* token) {
  if (call.Has("address")) return call.Get("address");
  if (token != nullptr) {
    if (!token->terms.address.empty()) return token->terms.address;
    if (const auto own = env::posix::AddressTowards(token->host)) return *own;
    return Invalid("this machine has no route to the member at " + token->host);
  }
  const std::vector<std::string> all = env::posix::OwnIpv4Addresses();
  if (all.size() == 1) return all.front();
  return Invalid("give --address: where other machines reach this one" +
                 (all.empty() ? "" : ", such as " + Join(all, " or ")));
}

Result<Machine> ReadMachine(const Invocation& call, const JoinToken* token) {
  Machine machine;
  if (call.Has("prefix")) machine.prefix = env::posix::RealPath(call.Get("prefix"));
  if (machine.prefix.empty() && env::posix::OwnAccount().user != 0)
    return Invalid("run this as root, or give --prefix");
  if (machine.prefix.find(',') != std::string::npos)
    return Invalid("--prefix may have no comma, because that separates disks");
  const std::string host = env::posix::HostName();
  machine.name = call.Has("name") ? call.Get("name") : host.substr(0, host.find('.'));
  if (Status s = objects::CheckNodeName(machine.name); !s.ok())
    return Invalid("--name: " + s.message());
  machine.zone = call.Get("zone");
  if (Status s = objects::CheckNodeName(machine.zone); call.Has("zone") && !s.ok())
    return Invalid("--zone: " + s.message());
  const Result<std::string> address = OwnAddress(call, token);
  if (Status s = address.ok() ? CheckHost(*address) : address.status(); !s.ok()) return s;
  machine.address = *address;
  const std::string disks = Join(call.All("disk"), ",");
  for (const std::string_view disk : SplitList(disks))
    machine.disks.push_back(env::posix::RealPath(std::string(disk)));
  machine.gets_member = token == nullptr || token->terms.role == Role::kMember;
  machine.starts = !call.On("no-start");
  machine.has_worker = !call.On("no-worker");
  return machine;
}

class Installer {
 public:
  explicit Installer(Machine machine) : machine_(std::move(machine)) {}

  Status Init(int64_t lifetime) {
    if (Status s = PrepareMember(); !s.ok()) return s;
    if (member_.finished()) return StartAgain();
    const auto earlier = datadir::ReadIdentity(files_, member_.data_dir());
    // The other members would not trust new authorities.
    if (earlier.ok() && !earlier->identity.alone() &&
        !files_.Exists(member_.pki().PathOf("ca.pem"))) {
      return Invalid(
          member_.data_dir() +
          " is of a cluster with other members. Move it away, or see docs/operating/recovery.md");
    }
    const Settings settings = member_.MemberSettings("", lifetime);
    const Result<std::unique_ptr<env::posix::Child>> server = StartAlone(settings, lifetime);
    if (!server.ok()) return server.status();
    MemberCalls calls{machine_.address, member_.pki().PathOf("ca.pem"), &member_.pki()};
    calls.still_runs = [&] {
      return (*server)->Poll() ? Invalid("the member has ended; see " + FirstLog()) : OkStatus();
    };
    if (Status s = calls.CloseCluster(); !s.ok()) return s;
    if (earlier.ok()) {  // new members would look for it at its old URL
      if (Status s = calls.MoveMember(earlier->identity.self.value, PeerUrl()); !s.ok()) return s;
    }
    if (Status s = AddWorker(calls); !s.ok()) return s;
    std::string commands;
    for (int i = 0; i < 2; ++i) {
      const Result<std::string> token = calls.Call(kInviteCall, codec::Encode(Terms()));
      if (!token.ok()) return token.status();
      commands += "\n  cairn join " + *token + "\n";
    }
    (*server)->Signal(SIGTERM);
    (*server)->Wait();
    if (Status s = member_.FinishMember(settings, authorities_); !s.ok()) return s;
    if (Status s = StartMember(/*new_worker=*/true); !s.ok()) return s;
    Say("\nTo log in to the console at " + UrlOf(machine_.address, kClientPort) +
        ", make a user:\n\n  cairn user add admin; cairn user join admin root");
    Say("\nWithin an hour, run one of these on each of two more machines:\n" + commands +
        "\nKeep them secret. `cairn invite` makes more, also for data nodes and workers.");
    return OkStatus();
  }

  Status JoinMember(const JoinToken& token) {
    if (Status s = PrepareMember(); !s.ok()) return s;
    if (member_.finished() && !IsMemberOf(token)) {
      return Invalid(std::string("this machine's member is of another cluster, or from before a "
                                 "restore or a recovery") +
                     kSeeReplacing);
    }
    if (Status s = CheckCluster(member_.EtcFile("ca.pem"), token.fingerprint); !s.ok()) return s;
    if (member_.finished()) return StartAgain();
    if (files_.Exists(member_.data_dir() + "/member"))
      return Invalid(member_.data_dir() + " has the data of an earlier member" + kSeeReplacing);
    const Result<Admission> admission = Approach(member_, token);
    if (!admission.ok()) return admission.status();
    if (Status s = KeepAuthorities(*admission); !s.ok()) return s;
    const MemberCalls calls{token.host, member_.pki().PathOf("ca.pem"), &member_.pki()};
    const Result<std::string> cluster = calls.AddMember(machine_.name, PeerUrl());
    if (!cluster.ok()) return cluster.status();
    if (Status s = AddWorker(calls); !s.ok()) return s;
    const Status written =
        member_.FinishMember(member_.MemberSettings(*cluster, admission->lifetime_seconds),
                             admission->files.authorities);
    return written.ok() ? StartMember(/*new_worker=*/true) : written;
  }

  // A node that has joined before keeps its settings, and gets a new token.
  Status JoinNode(const JoinToken& token) {
    Installation node(files_, machine_, token.terms.role);
    if (Status s = Prepare(node); !s.ok()) return s;
    if (Status s = CheckCluster(node.pki().PathOf("ca.pem"), token.fingerprint); !s.ok()) return s;
    if (Status s = Enrol(node, Approach(node, token)); !s.ok()) return s;
    Say("The " + NameOf(token.terms.role) + " is set up in " + node.config_file() + ".");
    return node.Start(/*restart=*/true);
  }

 private:
  std::string PeerUrl() const { return UrlOf(machine_.address, kPeerPort); }
  std::string FirstLog() const { return member_.home() + "/init.log"; }

  // What can fail on this machine should do so before a token is used.
  Status Prepare(Installation& part) {
    if (lock_ == nullptr) {
      const std::string path = part.EtcFile(".lock");
      if (Status s = env::posix::MakePublicFolder(env::ParentOf(path)); !s.ok()) return s;
      auto lock = files_.Lock(path);
      if (lock.status().code() == StatusCode::kUnavailable)
        return Invalid("another `cairn init` or `cairn join` runs on this machine");
      if (!lock.ok()) return lock.status();
      lock_ = *std::move(lock);
    }
    const Status prepared = part.Prepare();
    return prepared.ok() ? part.CheckPorts() : prepared;
  }

  Status PrepareMember() {
    if (Status s = Prepare(member_); !s.ok() || member_.finished()) return s;
    if (machine_.has_worker && !env::posix::FindProgram("bwrap", "/usr/local/bin:/usr/bin:/bin")) {
      Say("This machine gets no worker for jobs, because the package bubblewrap is missing.");
      machine_.has_worker = false;
    }
    return machine_.has_worker ? Prepare(worker_) : OkStatus();
  }

  // Old members that were started again could form a second cluster, which clients would trust too.
  bool IsMemberOf(const JoinToken& token) {
    const auto found = datadir::ReadIdentity(files_, member_.data_dir());
    if (found.ok()) return found->identity.cluster.value == token.cluster;
    return CheckCluster(member_.pki().PathOf("ca.pem"), token.fingerprint).ok();
  }

  Status CheckCluster(const std::string& trusted_file, const std::string& fingerprint) {
    const Result<std::string> trusted = env::ReadWholeFile(files_, trusted_file);
    if (!trusted.ok() || Fingerprint(*trusted) == fingerprint) return OkStatus();
    return Invalid(trusted_file + " is of another cluster; remove it if that one is gone for good");
  }

  // Until the cluster is closed, its member runs as a child that demands certificates. Only root has one.
  Result<std::unique_ptr<env::posix::Child>> StartAlone(const Settings& settings,
                                                        int64_t lifetime) {
    env::posix::ChildOptions options;
    options.program = env::posix::RealPath("/proc/self/exe");
    options.argv = {"cairn", "server", "--log-outputs=" + FirstLog(),
                    "--client-cert-optional=false"};
    for (const auto& [flag, value] : settings) options.argv.push_back("--" + flag + "=" + value);
    options.folder = "/";
    options.descriptors = {{2, 2}};
    const ActingAs owner(member_.account());
    const Folder& pki = member_.pki();
    if (files_.Exists(pki.PathOf("ca.pem"))) Say("Keeping the CAs in " + pki.PathOf(""));
    if (files_.Exists(member_.data_dir())) Say("Keeping the data in " + member_.data_dir());
    if (Status s = pki.MakeAuthorities(); !s.ok()) return s;
    const Result<std::string> trusted = pki.Read("ca.pem");
    if (!trusted.ok()) return trusted.status();
    authorities_ = *trusted;
    if (Status s = CheckCluster(member_.EtcFile("ca.pem"), Fingerprint(*trusted)); !s.ok())
      return s;
    if (Status s = RenewForSetUp(lifetime); !s.ok()) return s;
    return env::posix::Child::Start(options);
  }

  // Nobody renews them before the member runs.
  Status RenewForSetUp(int64_t lifetime) {
    return member_.pki().Renew({machine_.address}, std::max<int64_t>(lifetime, 3600));
  }

  // Checks the member by the token, before that member learns the secret.
  Result<Admission> Approach(const Installation& part, const JoinToken& token) {
    const ActingAs owner(part.account());
    const MemberCalls stranger{.host = token.host, .patience = env::seconds(10)};
    const Result<std::string> shown = stranger.Call(kAuthorityCall, "");
    if (!shown.ok())
      return Invalid("the member that made the token does not answer: " + shown.status().message());
    if (Fingerprint(*shown) != token.fingerprint)
      return Invalid(token.host +
                     " is not of the cluster that made the token, so it got no secret");
    if (Status s = part.pki().Write("joining.pem", *shown); !s.ok()) return s;
    const MemberCalls member{token.host, part.pki().PathOf("joining.pem")};
    Result<Admission> admission = Redeem(member, part.pki().Key("peer"), token);
    (void)files_.Remove(member.ca_file);
    return admission;
  }

  Result<Admission> Redeem(const MemberCalls& member, const Result<std::string>& key,
                           const JoinToken& token) {
    if (!key.ok()) return key.status();
    const Application application{token.secret, Fingerprint(*key + token.secret), machine_.name,
                                  machine_.address, tls::PublicKeyOf(*key)};
    const Result<std::string> answer = member.Call(kRedeemCall, codec::Encode(application));
    if (!answer.ok()) return answer.status();
    const auto admission = codec::Parse<Admission>(*answer);
    if (admission && admission->key.empty() == (token.terms.role != Role::kMember))
      return *admission;
    return Invalid("the member's answer does not fit the token");
  }

  Status KeepAuthorities(const Admission& admission) {
    const ActingAs owner(member_.account());
    for (const auto& [name, text] : Settings{{"ca.key", admission.key},
                                             {"peer-ca.key", admission.peer_key},
                                             {"ca.pem", admission.files.authorities},
                                             {"peer-ca.pem", admission.files.peer_authorities}}) {
      if (Status s = member_.pki().Write(name, text); !s.ok()) return s;
    }
    return RenewForSetUp(admission.lifetime_seconds);
  }

  Status Enrol(const Installation& node, const Result<Admission>& admission) {
    if (!admission.ok()) return admission.status();
    {
      const ActingAs owner(node.account());
      if (Status s = Save(files_, node.home() + "/pki", admission->files); !s.ok()) return s;
    }
    return node.FinishNode(admission->node_token);
  }

  Status AddWorker(const MemberCalls& calls) {
    if (!machine_.has_worker) return OkStatus();
    const Terms terms{.role = Role::kWorker, .address = machine_.address};
    const Result<std::string> text = calls.Call(kInviteCall, codec::Encode(terms));
    const Result<JoinToken> token = text.ok() ? ParseJoinToken(*text) : text.status();
    if (!token.ok()) return token.status();
    const Result<std::string> key = [this] {
      const ActingAs owner(worker_.account());
      return worker_.pki().Key("peer");
    }();
    return Enrol(worker_, Redeem(calls, key, *token));
  }

  Status StartAgain() {
    const auto found = datadir::ReadIdentity(files_, member_.data_dir());
    if (found.ok() && found->identity.removed)
      return Invalid(std::string("this member was removed from its cluster") + kSeeReplacing);
    Say("This machine is set up already, and keeps its settings. `cairn invite` makes tokens.");
    return StartMember(/*new_worker=*/false);
  }

  Status StartMember(bool new_worker) {
    if (Status s = member_.Start(/*restart=*/false); !s.ok()) return s;
    const bool has_worker = machine_.has_worker && worker_.finished();
    if (Status s = has_worker ? worker_.Start(new_worker) : OkStatus(); !s.ok()) return s;
    Say("The member is set up in " + member_.config_file() + ". To use the cluster:\n\n  . " +
        member_.EtcFile("client.sh") + "; cairn status");
    return OkStatus();
  }

  Machine machine_;
  env::posix::PosixFileSystem files_;
  Installation member_{files_, machine_, Role::kMember}, worker_{files_, machine_, Role::kWorker};
  std::unique_ptr<env::FileLock> lock_;
  std::string authorities_;  // of a new cluster
};

int ExitStatusOf(const Status& outcome) {
  return outcome.ok() ? 0 : frontend::Complain(outcome.message(), frontend::kFailed);
}

Result<int> RunInit(const Invocation& call) {
  const Result<int64_t> lifetime = ReadLifetime(call.Get("certificate-lifetime"));
  const Result<Machine> machine = lifetime.ok() ? ReadMachine(call, nullptr) : lifetime.status();
  if (!machine.ok()) return machine.status();
  return ExitStatusOf(Installer(*machine).Init(*lifetime));
}

Result<int> RunJoin(const Invocation& call) {
  const std::string& word = call.operands[0];
  const Result<std::string> text = word == "-" ? client::ReadPassword("/dev/stdin") : word;
  const Result<JoinToken> token = ParseJoinToken(text.ok() ? *text : "");
  const Result<Machine> machine = token.ok() ? ReadMachine(call, &*token) : token.status();
  if (!machine.ok()) return machine.status();
  const Role role = token->terms.role;
  if (role == Role::kWorker && (call.Has("disk") || call.Has("zone")))
    return Invalid("the token is for a worker, which has no --disk or --zone");
  Installer installer(*machine);
  return ExitStatusOf(role == Role::kMember ? installer.JoinMember(*token)
                                            : installer.JoinNode(*token));
}

frontend::FlagGroup MachineFlags() {
  return {
      "",
      {{"address", "HOST", "where others reach this machine; default: its IP address"},
       {"name", "NAME", "its name in the cluster; default: its short host name"},
       {"disk", "DIR...", "an empty folder for objects, once for each disk; default: in /var/lib"},
       {"zone", "NAME", "its failure domain, such as a rack; default: its name"},
       {"no-worker", "", "do not run a worker for jobs beside the member"},
       {"no-start", "", "write the files, but start no service"},
       {"prefix", "DIR",
        "keep all files below this folder; needs no root, and starts no service"}}};
}

}  // namespace

Result<int64_t> ReadLifetime(std::string_view text) {
  const int64_t seconds = SecondsIn(text);
  if (seconds >= 10 && seconds <= int64_t{87'600} * 3600) return seconds;
  return Invalid("--certificate-lifetime must be from 10s to 87600h");
}

std::vector<frontend::Command> JoinCommands() {
  frontend::FlagGroup first = MachineFlags();
  first.flags.push_back(
      {"certificate-lifetime", "TIME", "lifetime of certificates, except CAs", kDefaultLifetime});
  return {
      {"init",
       frontend::Task::kCluster,
       "create a cluster with TLS, authentication and all services",
       "Makes the certificates, writes /etc/cairn.yml, and starts a member and, if bubblewrap is "
       "installed, a worker. Prints the commands for two more machines. "
       "See docs/operating/setup.md.",
       {{"", "", "", RunInit}},
       {first},
       "cairn init --address=10.0.0.1"},
      {"join",
       frontend::Task::kCluster,
       "make this machine a member, data node or worker",
       "The token is from `cairn init` or `cairn invite`; with -, it is read from stdin. If the "
       "command is interrupted, run it again. See docs/operating/setup.md.",
       {{"", "TOKEN", "", RunJoin}},
       {MachineFlags()},
       "cairn join - --disk=/mnt/disk1 < token"}};
}

}  // namespace cairn::pki
