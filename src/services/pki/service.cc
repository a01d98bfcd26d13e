#include "src/services/pki/service.h"

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/cluster/datadir/identity.h"
#include "src/services/common/config/flag_reader.h"
#include "src/services/etcd/api/calls/call_audit.h"
#include "src/services/etcd/wiring/etcd_front_end.h"
#include "src/services/pki/authority_calls.h"
#include "src/services/pki/check_service.h"
#include "src/services/pki/invitations.h"
#include "src/services/pki/join_command.h"
#include "src/services/pki/keeper.h"
#include "src/services/pki/recorded_nodes.h"
#include "src/services/pki/trust_command.h"
#include "src/services/pki/user_certificates.h"

namespace cairn::pki {
namespace {

constexpr auto kPkiFlags = std::to_array<config::FlagSpec>({
    {"certificate-hosts", config::FlagKind::kList, "", config::FlagTopic::kOwn,
     "more names and addresses for this member's certificates, such as a load balancer's"},
    {"certificate-lifetime", config::FlagKind::kDuration, kDefaultLifetime, config::FlagTopic::kOwn,
     "lifetime of the certificates that this member signs"},
    {"pki-dir", config::FlagKind::kPath, "", config::FlagTopic::kOwn,
     "folder with the CAs from `cairn init`; the member renews the certificates there"},
});

// Strangers can make some of the calls, and each waits for the disk.
constexpr size_t kMostCalls = 64;
// The cluster's setting, for the certificates that a start makes before it can read that.
constexpr char kHostsFile[] = "certificate-hosts";

struct PkiConfig {
  std::string folder;                  // empty: the service is off
  std::vector<std::string> addresses;  // the hosts of this member's URLs
  Issuing settings;                    // without those

  Issuing With(Issuing more) const {
    more.hosts.insert(more.hosts.begin(), addresses.begin(), addresses.end());
    return more;
  }
};

bool IsCertificateHost(const std::string& host) {
  return IsHost(host.substr(host.starts_with("*.") ? 2 : 0));
}

Result<Issuing> ReadIssuing(const config::FlagValues& values) {
  const Result<int64_t> lifetime = ReadLifetime(values.Get("certificate-lifetime"));
  if (!lifetime.ok()) return lifetime.status();
  Issuing issuing{{}, *lifetime};
  for (const std::string& host : values.GetList("certificate-hosts")) {
    if (!IsCertificateHost(host))
      return Invalid("--certificate-hosts: " + Quoted(host) + " is no host name or IP address");
    issuing.hosts.push_back(host);
  }
  return issuing;
}

// The request of a change, for the audit log. After an error, `answer` is empty.
std::string DescribeChange(std::string_view path, std::string_view request,
                           std::string_view answer) {
  const auto field = [](const char* name, std::string_view value) {
    return Quoted(name) + ":" + Quoted(value.substr(0, 256));
  };
  if (path == kEndInvitationCall || path == kRevokeCall)
    return "{" + field("id", request.substr(0, 16)) + "}";
  if (const auto terms = codec::Parse<Terms>(request); terms && path == kInviteCall) {
    const Result<JoinToken> token = ParseJoinToken(answer);
    return "{" + field("role", NameOf(terms->role)) +
           (token.ok() ? "," + field("id", InvitationId(Fingerprint(token->secret))) : "") + "}";
  }
  if (const auto wish = codec::Parse<UserRequest>(request); wish && path == kSignUserCall) {
    return "{" + field("user", wish->user) + "," +
           field("id", codec::Parse<UserFiles>(answer).value_or(UserFiles()).id) + "}";
  }
  if (const auto wish = codec::Parse<ReplaceRequest>(request); wish && path == kReplaceCall)
    return "{" + field("without", Join({wish->without.begin(), wish->without.end()}, ",")) + "}";
  return "";
}

class Authority final : public frontend::Running {
 public:
  Authority(const frontend::Process& process, PkiConfig config) : config_(std::move(config)) {
    process.clients.ExtendFirst([this](etcd::StoreApi& api) { ServeAll(api); });
    if (config_.folder.empty()) return;
    parts_.emplace(process, config_.folder, config_.With(config_.settings));
    checks_.emplace(process);
    keeper_.emplace(*parts_, process.removed);
    nodes_.emplace(*parts_, *keeper_);
  }

  void Describe(cairnpb::Vitals* vitals) const override {
    if (keeper_) keeper_->Describe(vitals->mutable_machine());
  }

  void OnSettings(const config::FlagValues& values) override {
    const Result<Issuing> settings = ReadIssuing(values);
    if (!parts_ || !settings.ok()) return;
    parts_->own = config_.With(*settings);
    // If this fails, the next start lacks the names for a moment.
    (void)parts_->InFolder(&Folder::Update, std::string(kHostsFile), Join(settings->hosts, ","));
  }

 private:
  enum class Open : uint8_t { kToAll, kToUsers, kToRoot };
  using Handler = std::function<Reply(Parts&, const Call&)>;

  void ServeAll(etcd::StoreApi& api) {
    Serve(api, kAuthorityCall, Open::kToAll, ShowAuthority);
    Serve(api, kCheckCall, Open::kToAll,
          [this](Parts& parts, const Call& call) { return checks_->Serve(parts, call); });
    Serve(api, kRedeemCall, Open::kToAll, Redeem);
    Serve(api, kStandingCall, Open::kToAll, TellStanding);
    Serve(api, kEditionCall, Open::kToAll, [this](Parts&, const Call&) { return TellEdition(); });
    Serve(api, kRenewCall, Open::kToAll,
          [this](Parts&, const Call& call) { return nodes_->calls().Renew(call.request); });
    Serve(api, kCheckInCall, Open::kToAll, [this](Parts&, const Call& call) {
      return nodes_->calls().CheckIn(call.request, call.peer);
    });
    Serve(api, kInviteCall, Open::kToRoot, Invite);
    Serve(api, kInvitationsCall, Open::kToRoot, ListInvitations);
    Serve(api, kEndInvitationCall, Open::kToRoot, EndInvitation);
    Serve(api, kTrustStatusCall, Open::kToRoot, TellTrustStatus);
    Serve(api, kReplaceCall, Open::kToRoot, ReplaceAuthorities);
    Serve(api, kSignUserCall, Open::kToUsers, SignUser);
    Serve(api, kCertificatesCall, Open::kToUsers, ListCertificates);
    Serve(api, kRevokeCall, Open::kToUsers, RevokeCertificate);
  }

  Reply TellEdition() { co_return nodes_->calls().TellEdition(); }

  // The handlers judge the caller again, on the state that they read or change.
  void Serve(etcd::StoreApi& api, const char* path, Open open, const Handler& handler) {
    etcd::EtcdApi* const services = &api.services();
    api.site().HandleUnary(path, [=, this](const http::CallInfo& info, std::string_view request,
                                           http::UnaryCall answer) {
      if (open == Open::kToAll)
        return Begin(path, handler, {std::string(request), std::string(info.peer)}, answer);
      const Result<etcd::CallerPtr> caller = services->callers().Of(info);
      if (!caller.ok()) return answer.Fail(caller.status());
      const auto judge = [=, this, who = *caller, peer = std::string(info.peer)](
                             std::string_view bytes, http::UnaryCall& held) {
        const Status may = open == Open::kToRoot ? services->callers().MayAdminister(who)
                                                 : services->callers().IsSomebody(who);
        if (!may.ok()) return held.Fail(may);
        Begin(path, handler, {std::string(bytes), peer, who != nullptr ? *who : auth::Caller()},
              held);
      };
      services->methods().AfterCatchUp(info, request, answer, judge);
    });
  }

  void Begin(const char* path, const Handler& handler, Call call, http::UnaryCall answer) {
    if (Status s = CheckRoom(call.request); !s.ok()) return answer.Fail(s);
    routines_.Start(++last_call_, Run(path, handler, std::move(call), answer));
  }

  Status CheckRoom(std::string_view request) const {
    if (!parts_) {
      return {StatusCode::kFailedPrecondition,
              "this member is not from `cairn init` or `cairn join`; see "
              "docs/operating/changing-members.md"};
    }
    if (request.size() > 8192) return Invalid("the request is too long");
    if (routines_.size() < kMostCalls) return OkStatus();
    return {StatusCode::kUnavailable, "too many machines or users ask for certificates at once"};
  }

  env::Routine<> Run(const char* path, Handler handler, Call call, http::UnaryCall answer) {
    const auto describe = [&](std::string_view reply) {
      std::string request = DescribeChange(path, call.request, reply);
      if (!request.empty()) etcd::AuditDetails(answer.ref(), {.request = std::move(request)});
    };
    describe("");  // its client may leave before the answer
    const Reply routine = handler(*parts_, call);
    const Result<std::string> reply = co_await routine;
    if (!reply.ok()) co_return answer.Fail(etcd::ToEtcdError(reply.status()));
    describe(*reply);
    answer.Reply(*reply);
  }

  const PkiConfig config_;
  std::optional<Parts> parts_;  // these four are there unless the service is off
  std::optional<CheckService> checks_;
  std::optional<Keeper> keeper_;
  std::optional<RecordedNodes> nodes_;
  uint64_t last_call_ = 0;
  env::RoutineSet<uint64_t> routines_;
};

// If this fails, the earlier files may still do. The running service tries again, and warns.
void PrepareFolder(const PkiConfig& pki, const std::string& data_dir, const env::Env& env) {
  const Folder folder(env.files, pki.folder);
  if (datadir::ReadIdentity(env.files, data_dir).status().code() == StatusCode::kNotFound)
    (void)folder.ReplaceUsedKeys();
  Issuing settings = pki.settings;
  if (const auto saved = folder.Read(kHostsFile); saved.ok() && settings.hosts.empty()) {
    for (const std::string_view host : SplitList(*saved)) settings.hosts.emplace_back(host);
    std::erase_if(settings.hosts, std::not_fn(IsCertificateHost));
  }
  const Issuing own = pki.With(settings);
  (void)folder.Renew(own.hosts, own.lifetime);
}

Result<frontend::Setup> ConfigurePki(const config::FlagValues& values, config::TextOfFile,
                                     config::Common* member) {
  const Result<Issuing> settings = ReadIssuing(values);
  if (!settings.ok()) return settings.status();
  PkiConfig pki{std::string(values.Get("pki-dir")), {}, *settings};
  for (const auto& urls : {member->advertise_client_urls, member->advertise_peer_urls}) {
    for (const membership::Url& url : urls) {
      if (IsHost(url.host) && std::ranges::count(pki.addresses, url.host) == 0)
        pki.addresses.push_back(url.host);
    }
  }
  if (!pki.folder.empty() && pki.addresses.empty())
    return Invalid("--pki-dir needs a host name or an IP address in --advertise-client-urls");
  frontend::Setup setup{.add_risks = AddTrustRisks};
  if (!pki.folder.empty()) setup.prepare = std::bind_front(PrepareFolder, pki, member->data_dir);
  setup.start = [pki](const frontend::Process& process) {
    return std::unique_ptr<frontend::Running>(std::make_unique<Authority>(process, pki));
  };
  return setup;
}

std::vector<frontend::Command> AllCommands() {
  std::vector<frontend::Command> commands = JoinCommands();
  std::ranges::move(TrustCommands(), std::back_inserter(commands));
  return commands;
}

}  // namespace

frontend::Service AsService() {
  return {.flags = {kPkiFlags, "The cluster's own certificates:"},
          .commands = AllCommands(),
          .configure = ConfigurePki};
}

}  // namespace cairn::pki
