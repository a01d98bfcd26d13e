// Each step may be repeated, so the same command finishes what a killed one has begun.
#include "src/operations/setup/join_command.h"

#include <set>

#include "proto/cairn/monitor.pb.h"
#include "src/base/invalid.h"
#include "src/base/retry.h"
#include "src/base/text.h"
#include "src/cluster/datadir/identity.h"
#include "src/env/posix/guard/names.h"
#include "src/objects/remote/token.h"
#include "src/operations/settings/calls.h"
#include "src/operations/setup/checks.h"
#include "src/operations/setup/join_plan.h"
#include "src/operations/setup/leave_command.h"
#include "src/operations/setup/member_calls.h"
#include "src/services/frontend/config/values.h"
#include "src/services/objects/calls.h"

namespace cairn::setup {
namespace {

using env::posix::ActingAs;
using frontend::Invocation;
using frontend::Say;

// 0 if it is no time.
int64_t SecondsIn(std::string_view text) {
  return config::ParseDuration(text).value_or(env::Duration(0)) / env::seconds(1);
}

Status CheckHost(const std::string& host) {
  if (config::IsHost(host)) return OkStatus();
  return Invalid(Quoted(host) + " is not the host name or IP address of a machine");
}

// `token` is null for the first machine.
Result<std::string> OwnAddress(const Invocation& call, const pki::JoinToken* token) {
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

Result<Machine> ReadMachine(const Invocation& call, const pki::JoinToken* token) {
  const Result<Machine> place = MachineAt(call);
  if (!place.ok()) return place;
  Machine machine = *place;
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
  if (call.Has("master-key-file"))
    machine.master_key_file = env::posix::RealPath(call.Get("master-key-file"));
  machine.checks = !call.On("skip-checks");
  machine.gets_member = token == nullptr || token->terms.role == pki::Role::kMember;
  machine.starts = !call.On("no-start");
  machine.has_worker = !call.On("no-worker");
  return machine;
}

// A repeated `cairn init` finds data too. This file tells it that the data is not from a restore.
constexpr char kNewMark[] = "new-cluster";

std::optional<std::string> FingerprintIn(env::FileSystem& files, const std::string& path) {
  const Result<std::string> text = env::ReadWholeFile(files, path);
  return text.ok() ? std::optional(pki::Fingerprint(*text)) : std::nullopt;
}

PartFiles ReadPartFiles(env::FileSystem& files, const Layout& at) {
  PartFiles part{.layout = at,
                 .finished = files.Exists(at.config_file()),
                 .has_token = files.Exists(at.token_file()),
                 .has_certificates = files.Exists(at.pki_dir() + "/peer-ca.pem"),
                 .authorities = FingerprintIn(files, at.pki_dir() + "/ca.pem")};
  const auto token = objects::ParseToken(OrEmpty(env::ReadWholeFile(files, at.token_file())));
  if (token.ok()) part.cluster_of_token = token->key.cluster.value;
  return part;
}

JoinFacts ReadJoinFacts(env::FileSystem& files, const Machine& machine, const Layout& at) {
  JoinFacts facts{.part = ReadPartFiles(files, at),
                  .worker = ReadPartFiles(files, Layout(machine.prefix, pki::Role::kWorker)),
                  .wants_worker = machine.has_worker,
                  .has_bubblewrap = static_cast<bool>(
                      env::posix::FindProgram("bwrap", "/usr/local/bin:/usr/bin:/bin")),
                  .is_leaving = files.Exists(at.leaving_file()),
                  .trusted = FingerprintIn(files, at.EtcFile("ca.pem")),
                  .has_member_data = files.Exists(at.data_dir() + "/member"),
                  .marked_as_new = files.Exists(at.pki_dir() + "/" + kNewMark)};
  if (const auto found = datadir::ReadIdentity(files, at.data_dir()); found.ok())
    facts.identity = found->identity;
  return facts;
}

class Installer {
 public:
  explicit Installer(Machine machine) : machine_(std::move(machine)) {}

  // `lifetime` is that of --certificate-lifetime, if it was given.
  Status Init(const std::string& lifetime) {
    if (Status s = Prepare(member_, nullptr); !s.ok()) return s;
    if (plan_.only_starts) return StartAgain();
    // Restored data may have its old disks.
    if (Status s = plan_.kept_member ? OkStatus() : checks_->OfDisks(0); !s.ok()) return s;
    if (Status s = TakeMasterKey(std::nullopt); !s.ok()) return s;
    if (Status s = MakeFolders(); !s.ok()) return s;
    if (Status s = plan_.is_new_cluster ? MarkAsNew() : OkStatus(); !s.ok()) return s;
    const Result<std::unique_ptr<env::posix::Child>> server = StartAlone();
    if (!server.ok()) return server.status();
    MemberCalls calls(AsRoot(machine_.address), env::seconds(60), [&] {
      return (*server)->Poll() ? Invalid("the member has ended; see " + FirstLog()) : OkStatus();
    });
    if (Status s = calls.CloseCluster(); !s.ok()) return s;
    if (const std::optional<NodeId> id =
            plan_.kept_member) {  // new members would look for it at its old URL
      if (Status s = calls.MoveMember(id->value, PeerUrl()); !s.ok()) return s;
    }
    if (Status s = ChooseSettings(calls, lifetime); !s.ok()) return s;
    if (Status s = AddWorker(calls); !s.ok()) return s;
    std::string commands;
    for (int i = 0; i < 2; ++i) {
      const Result<std::string> token = calls.Ask(pki::kInviteCall, pki::Terms());
      if (!token.ok()) return token.status();
      commands += "\n  cairn join " + *token + "\n";
    }
    EndChild(**server);
    if (Status s = NoteEndpoints({}); !s.ok()) return s;
    if (Status s = member_.FinishMember(member_.MemberSettings()); !s.ok()) return s;
    // Even if a service does not start, the cluster exists, and the tokens will work.
    const Status started = StartMember();
    Say("\nTo log in to the console at " + config::UrlOf(machine_.address, pki::kClientPort) +
        ", make a user:\n\n  cairn user add admin; cairn user join admin root");
    Say("\nWithin an hour, run one of these on each of two more machines:\n" + commands +
        "\nKeep them secret. `cairn invite` makes more, also for data nodes and workers.");
    return started;
  }

  Status JoinMember(const pki::JoinToken& token) {
    if (Status s = Prepare(member_, &token); !s.ok()) return s;
    if (plan_.only_starts) return StartAgain();
    const Result<pki::Admission> admission = Approach(member_, token);
    if (!admission.ok()) return admission.status();
    if (Status s = NoteEndpoints({config::UrlOf(host_, pki::kClientPort)}); !s.ok()) return s;
    if (Status s = KeepAuthorities(*admission); !s.ok()) return s;
    MemberCalls calls(AsRoot(host_));
    if (Status s = knows_key_ ? OkStatus() : TakeMasterKey(KeyOfCluster()); !s.ok()) return s;
    const Result<MemberCalls::Others> others = calls.AddMember(machine_.name, PeerUrl());
    if (!others.ok()) return others.status();
    if (Status s = NoteEndpoints(others->client_urls); !s.ok()) return s;
    if (Status s = AddWorker(calls); !s.ok()) return s;
    Settings settings = member_.MemberSettings();
    if (NeedsOwnLifetime(calls, admission->lifetime_seconds)) {
      settings.emplace_back("certificate-lifetime",
                            std::to_string(admission->lifetime_seconds) + "s");
    }
    settings.emplace_back("initial-cluster", Join(others->entries, ","));
    const Status written = member_.FinishMember(settings);
    return written.ok() ? StartMember() : written;
  }

  // A node that has joined before keeps its settings, and gets a new token.
  Status JoinNode(const pki::JoinToken& token) {
    Installation& node = token.terms.role == pki::Role::kWorker ? worker_ : data_node_;
    if (Status s = Prepare(node, &token); !s.ok()) return s;
    if (Status s = Enrol(node, Approach(node, token)); !s.ok()) return s;
    Say("The " + pki::NameOf(token.terms.role) + " is set up in " + node.config_file() + ".");
    const Status enabled = node.Enable();
    return enabled.ok() ? node.Start(/*restart=*/true) : enabled;
  }

 private:
  std::string PeerUrl() const { return config::UrlOf(machine_.address, pki::kPeerPort); }
  std::string FirstLog() const { return member_.home() + "/init.log"; }
  std::string LockFile() const { return member_.EtcFile(".lock"); }
  client::Options AsRoot(const std::string& host) const {
    return OptionsFor({host}, member_.pki().PathOf("ca.pem"), &member_.pki());
  }

  Status Lock() {
    if (lock_ != nullptr) return OkStatus();
    auto lock = LockMachine(files_, machine_);
    if (!lock.ok()) return lock.status();
    lock_ = *std::move(lock);
    return OkStatus();
  }

  // Makes the plan, and checks the machine. `token` is null for `cairn init`. Until MakeFolders,
  // nothing on this machine changes.
  Status Prepare(Installation& first, const pki::JoinToken* token) {
    if (Status s = files_.Exists(LockFile()) ? Lock() : OkStatus(); !s.ok()) return s;
    const JoinFacts facts = ReadJoinFacts(files_, machine_, first);
    const Result<JoinPlan> plan = token != nullptr ? PlanJoin(facts, *token) : PlanInit(facts);
    if (!plan.ok()) return plan.status();
    plan_ = *plan;
    if (plan_.misses_bubblewrap)
      Say("This machine gets no worker for jobs, because the package bubblewrap is missing.");
    for (Installation* part : {&first, plan_.adds_worker ? &worker_ : nullptr}) {
      if (part == nullptr) continue;
      if (Status s = part->FindUser(); !s.ok()) return s;
      parts_.push_back(part);
    }
    return checks_.emplace(machine_, parts_).OfMachine();
  }

  Status MakeFolders() {
    checks_->ClosePorts();
    std::vector<std::string> wanted = {LockFile()};
    for (const Installation* part : parts_) {
      wanted.push_back(part->pki().PathOf(""));
      for (const std::string& disk : part->disks()) wanted.push_back(disk);
    }
    for (std::string path : wanted) {
      for (path = env::NormalPath(path); !files_.Exists(path); path = env::ParentOf(path))
        made_.insert(path);
    }
    if (Status s = Lock(); !s.ok()) return s;
    for (const Installation* part : parts_) {
      if (Status s = part->MakeFolders(); !s.ok()) return s;
    }
    return OkStatus();
  }

  // Only the new keys go unseen. A folder into which somebody else has written stays.
  void RemoveWhatWasMade(const Installation& part) {
    if (const std::string keys = env::NormalPath(part.pki().PathOf("")); made_.contains(keys)) {
      const ActingAs owner(part.account());
      (void)env::RemoveTree(files_, keys);
    }
    for (const std::string& path : made_) (void)files_.Remove(path);
  }

  Status TakeMasterKey(const std::optional<std::string>& id) {
    const Result<std::string> path = checks_->OfMasterKey(id);
    if (path.ok()) machine_.master_key_file = *path;
    knows_key_ = id.has_value();
    return path.status();
  }

  std::optional<std::string> KeyOfCluster() const {
    const auto figures = MemberCalls(AsRoot(host_), env::seconds(5)).Ask(objects::calls::kFigures);
    if (!figures.ok()) return std::nullopt;
    return figures->master_key();
  }

  // Until the cluster is closed, its member runs as a child that demands certificates. Only root has one.
  Result<std::unique_ptr<env::posix::Child>> StartAlone() {
    env::posix::ChildOptions options =
        OwnProgram({"server", "--log-outputs=" + FirstLog(), "--client-cert-optional=false"});
    for (const auto& [flag, value] : member_.MemberSettings())
      options.argv.push_back("--" + flag + "=" + value);
    options.descriptors = {{2, 2}};
    const ActingAs owner(member_.account());
    const pki::Folder& pki = member_.pki();
    if (files_.Exists(pki.PathOf("ca.pem"))) Say("Keeping the CAs in " + pki.PathOf(""));
    if (files_.Exists(member_.data_dir())) Say("Keeping the data in " + member_.data_dir());
    if (Status s = pki.MakeAuthorities(); !s.ok()) return s;
    if (Status s = RenewForSetUp(0); !s.ok()) return s;
    return env::posix::Child::Start(options);
  }

  Status MarkAsNew() {
    const ActingAs owner(member_.account());
    return member_.pki().Write(kNewMark, "");
  }

  Status ChooseSettings(MemberCalls& calls, const std::string& lifetime) {
    const Result<env::DiskSpace> space = files_.Space(member_.data_dir());
    if (!space.ok()) return space.status();
    for (const auto& change : FirstSettings(plan_, space->total_bytes, lifetime)) {
      const auto answer = calls.Ask(frontend::kChangeSettingsCall, change);
      if (!answer.ok()) return answer.status();
      if (!answer->refusal.empty()) return Invalid(answer->refusal);
    }
    const ActingAs owner(member_.account());
    return plan_.is_new_cluster ? files_.Remove(member_.pki().PathOf(kNewMark)) : OkStatus();
  }

  // A cluster from 0.4.0 has the lifetime in each member's file, and not among its settings.
  static bool NeedsOwnLifetime(MemberCalls& calls, int64_t seconds) {
    if (seconds == SecondsIn(pki::kDefaultLifetime)) return false;
    const auto list = calls.Ask(frontend::kListSettingsCall);
    return !list.ok() ||
           std::ranges::none_of(list->rows, [seconds](const frontend::SettingRow& row) {
             return row.name == "certificate-lifetime" && SecondsIn(row.value) == seconds;
           });
  }

  // Nobody renews them before the member runs.
  Status RenewForSetUp(int64_t lifetime) {
    return member_.pki().Renew({machine_.address}, std::max<int64_t>(lifetime, 3600));
  }

  // The member keeps this file from its start on. `cairn leave` may need it before.
  Status NoteEndpoints(std::vector<std::string> others) {
    others.insert(others.begin(), config::UrlOf(machine_.address, pki::kClientPort));
    const ActingAs owner(member_.account());
    return member_.pki().Write("endpoints", Join(others, ","));
  }

  // Checks a member by the token's fingerprint, before it learns the secret. Returns its CAs.
  Result<std::string> FindMember(const pki::JoinToken& token) {
    std::vector<std::string> hosts = {token.host};
    EndpointErrors errors;
    hosts.insert(hosts.end(), token.others.begin(), token.others.end());
    for (size_t i = 0; i < hosts.size(); ++i) {
      const std::string& host = hosts[i];
      // A member that was just started needs a moment.
      MemberCalls stranger(OptionsFor({host}, ""), env::seconds(errors.empty() ? 10 : 0));
      const Result<std::string> shown = stranger.Ask(pki::kAuthorityCall);
      host_ = host;
      if (shown.ok() && pki::Fingerprint(*shown) == token.fingerprint) return shown;
      const Status foreign =
          Invalid(host + " is not of the cluster that made the token, so it got no secret");
      errors.Note(i, shown.ok() ? foreign : shown.status());
    }
    const std::string advice =
        errors.refused()
            ? "If the CAs were replaced since, `cairn invite` makes a new token"
            : std::string("Check that one runs, and that the firewalls allow its port ") +
                  pki::kClientPort;
    return Invalid("no member answers for the token: " + errors.Text() + ". " + advice);
  }

  // With a wrong clock, this machine would blame the member's certificate, and only after a minute.
  static Status CheckCertificateTimes(const client::Options& options) {
    const Status why = MemberCalls(options).Tell(pki::kAuthorityCall).status();
    if (why.reason() != Reason::kCertificateDates) return OkStatus();
    return Invalid(
        "this machine's clock and the member's differ too much; synchronise both, for "
        "example with chrony (" +
        why.message() + ")");
  }

  // False: the member has not judged. This machine may have used the token itself.
  Result<bool> CheckWithMember(MemberCalls& member, const Installation& part,
                               const pki::JoinToken& token) {
    const Result<pki::CheckAnswer> answer = member.Ask(pki::kCheckCall, checks_->Request(token));
    const StatusCode code = answer.status().code();
    if (code == StatusCode::kPermissionDenied && files_.Exists(part.pki().PathOf("peer.key")))
      return false;
    if (!answer.ok()) return answer.status();
    Status fine = checks_->OfAnswer(*answer);
    if (fine.ok() && &part == &member_ && answer->store != 0)
      fine = TakeMasterKey(answer->master_key);
    if (!fine.ok()) return fine;
    return true;
  }

  Result<pki::Admission> Approach(const Installation& part, const pki::JoinToken& token) {
    if (Status s = &part == &member_ ? TakeMasterKey(std::nullopt) : OkStatus(); !s.ok()) return s;
    const Result<std::string> authorities = FindMember(token);
    if (!authorities.ok()) return authorities.status();
    const env::posix::MemoryFile trusted(*authorities);
    const client::Options options = OptionsFor({host_}, trusted.path());
    if (Status s = CheckCertificateTimes(options); !s.ok()) return s;
    MemberCalls member(options);
    const Result<bool> checked = CheckWithMember(member, part, token);
    if (!checked.ok()) return checked.status();
    if (Status s = MakeFolders(); !s.ok()) return s;
    Result<pki::Admission> admission = Redeem(member, part, token);
    if (admission.ok() || !*checked) return admission;
    // A token that was used works only with this machine's key, so that must then stay.
    const pki::CheckRequest still_unused{token.secret, machine_.name, machine_.address};
    if (member.Tell(pki::kCheckCall, still_unused).ok()) RemoveWhatWasMade(part);
    return admission;
  }

  Result<pki::Application> Apply(const Installation& part, const pki::JoinToken& token) {
    const ActingAs owner(part.account());
    const Result<std::string> key = part.pki().Key("peer");
    if (!key.ok()) return key.status();
    pki::Application application{token.secret, pki::Fingerprint(*key + token.secret), machine_.name,
                                 machine_.address, tls::PublicKeyOf(*key)};
    if (&part != &member_) return application;
    const Result<std::string> own = part.pki().Key("member"), root = part.pki().Key("root");
    if (!own.ok() || !root.ok()) return own.ok() ? root.status() : own.status();
    application.member_key = tls::PublicKeyOf(*own);
    application.root_key = tls::PublicKeyOf(*root);
    return application;
  }

  Result<pki::Admission> Redeem(MemberCalls& member, const Installation& part,
                                const pki::JoinToken& token) {
    const Result<pki::Application> application = Apply(part, token);
    if (!application.ok()) return application.status();
    Result<pki::Admission> answer = member.Ask(pki::kRedeemCall, *application);
    if (!answer.ok() || answer->key.empty() == (token.terms.role != pki::Role::kMember))
      return answer;
    return Invalid("the member's answer does not fit the token");
  }

  Status KeepAuthorities(const pki::Admission& admission) {
    const ActingAs owner(member_.account());
    const Status installed = member_.pki().Install(admission);
    return installed.ok() ? RenewForSetUp(admission.lifetime_seconds) : installed;
  }

  Status Enrol(const Installation& node, const Result<pki::Admission>& admission) {
    if (!admission.ok()) return admission.status();
    {
      const ActingAs owner(node.account());
      if (Status s = pki::Save(files_, node.pki_dir(), admission->files); !s.ok()) return s;
    }
    return node.FinishNode(admission->node_token);
  }

  Status AddWorker(MemberCalls& calls) {
    if (!plan_.adds_worker) return OkStatus();
    const pki::Terms terms{.role = pki::Role::kWorker, .address = machine_.address};
    const Result<std::string> text = calls.Ask(pki::kInviteCall, terms);
    const Result<pki::JoinToken> token = text.ok() ? pki::ParseJoinToken(*text) : text.status();
    return token.ok() ? Enrol(worker_, Redeem(calls, worker_, *token)) : token.status();
  }

  Status StartAgain() {
    Say("This machine is set up already, and keeps its settings. `cairn invite` makes tokens.");
    const Status written = member_.WriteClientFiles();
    return written.ok() ? StartMember() : written;
  }

  Status StartMember() {
    const bool has_worker =
        plan_.only_starts ? machine_.has_worker && worker_.finished() : plan_.adds_worker;
    if (Status s = member_.Enable(); !s.ok()) return s;
    if (Status s = has_worker ? worker_.Enable() : OkStatus(); !s.ok()) return s;
    if (Status s = member_.Start(/*restart=*/false); !s.ok()) {
      return Invalid(s.message() +
                     (has_worker ? ". To start the worker too, repeat this command" : ""));
    }
    if (Status s = has_worker ? worker_.Start(/*restart=*/plan_.adds_worker) : OkStatus(); !s.ok())
      return s;
    Say("The member is set up in " + member_.config_file() + ". To use the cluster:\n\n  . " +
        member_.EtcFile("client.sh") + "; cairn status");
    return OkStatus();
  }

  Machine machine_;
  env::posix::PosixFileSystem files_;
  Installation member_{files_, machine_, pki::Role::kMember},
      worker_{files_, machine_, pki::Role::kWorker},
      data_node_{files_, machine_, pki::Role::kDataNode};
  JoinPlan plan_;
  std::vector<const Installation*> parts_;  // that this command sets up
  std::optional<Checks> checks_;
  std::unique_ptr<env::FileLock> lock_;
  std::set<std::string, std::greater<>> made_;  // each path comes before its folder
  std::string host_;                            // of the member that answers for the token
  bool knows_key_ = false;                      // whether the cluster encrypts
};

int ExitStatusOf(const Status& outcome) {
  return outcome.ok() ? 0 : frontend::Complain(outcome.message(), frontend::kFailed);
}

Result<int> RunInit(const Invocation& call) {
  const Result<int64_t> lifetime = pki::ReadLifetime(call.Get("certificate-lifetime"));
  const Result<Machine> machine = lifetime.ok() ? ReadMachine(call, nullptr) : lifetime.status();
  if (!machine.ok()) return machine.status();
  return ExitStatusOf(Installer(*machine).Init(
      call.Has("certificate-lifetime") ? call.Get("certificate-lifetime") : ""));
}

Result<int> RunJoin(const Invocation& call) {
  const std::string& word = call.operands[0];
  const Result<std::string> text = word == "-" ? client::ReadPassword("/dev/stdin") : word;
  const Result<pki::JoinToken> token = pki::ParseJoinToken(text.ok() ? *text : "");
  const Result<Machine> machine = token.ok() ? ReadMachine(call, &*token) : token.status();
  if (!machine.ok()) return machine.status();
  const pki::Role role = token->terms.role;
  if (role == pki::Role::kWorker && (call.Has("disk") || call.Has("zone")))
    return Invalid("the token is for a worker, which has no --disk or --zone");
  if (role != pki::Role::kMember && call.Has("master-key-file"))
    return Invalid("the token is for a " + pki::NameOf(role) +
                   ", which needs no --master-key-file");
  Installer installer(*machine);
  return ExitStatusOf(role == pki::Role::kMember ? installer.JoinMember(*token)
                                                 : installer.JoinNode(*token));
}

frontend::FlagGroup MachineFlags() {
  return {
      "",
      {{"address", "HOST", "where others reach this machine; default: its IP address"},
       {"name", "NAME", "its name in the cluster; default: its short host name"},
       {"disk", "DIR...", "an empty folder for objects, once for each disk; default: in /var/lib"},
       {"zone", "NAME", "its failure domain, such as a rack; default: its name"},
       {"master-key-file", "FILE",
        "a member's key for encryption at rest; to join a cluster that encrypts, the default is "
        "/etc/cairn/master.key"},
       {"skip-checks", "", "go on without trying the firewalls, clocks, free room and sandbox"},
       {"no-worker", "", "do not run a worker for jobs beside the member"},
       {"no-start", "", "write the files, but start no service"},
       {"prefix", "DIR",
        "keep all files below this folder; needs no root, and starts no service"}}};
}

}  // namespace

std::vector<frontend::Command> JoinCommands() {
  frontend::FlagGroup first = MachineFlags();
  first.flags.push_back({"certificate-lifetime", "TIME", "lifetime of certificates, except CAs",
                         pki::kDefaultLifetime});
  return {
      {"init",
       frontend::Task::kCluster,
       "create a cluster with TLS, authentication and all services",
       "Checks this machine, makes the certificates, writes /etc/cairn.yml, and starts a member "
       "and, if bubblewrap is "
       "installed, a worker. Prints the commands for two more machines. "
       "See docs/operating/setup.md.",
       {{"", "", "", RunInit}},
       {first},
       "cairn init --address=10.0.0.1"},
      {"join",
       frontend::Task::kCluster,
       "make this machine a member, data node or worker",
       "The token is from `cairn init` or `cairn invite`; with -, it is read from stdin. It checks "
       "the "
       "ports, name, clock and disks first, and a failed check does not use the token. If the "
       "command is interrupted, run it again. See docs/operating/setup.md.",
       {{"", "TOKEN", "", RunJoin}},
       {MachineFlags()},
       "cairn join - --disk=/mnt/disk1 < token"},
      LeaveCommand()};
}

}  // namespace cairn::setup
