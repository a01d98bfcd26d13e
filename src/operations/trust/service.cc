#include "src/operations/trust/service.h"

#include "proto/cairn/disks.pb.h"
#include "proto/cairn/monitor.pb.h"
#include "src/base/audit.h"
#include "src/base/invalid.h"
#include "src/base/json.h"
#include "src/base/log.h"
#include "src/base/text.h"
#include "src/cluster/background/report.h"
#include "src/cluster/datadir/identity.h"
#include "src/objects/node/store_kind.h"
#include "src/operations/disks/calls.h"
#include "src/operations/trust/authority_calls.h"
#include "src/operations/trust/check_protocol.h"
#include "src/operations/trust/check_service.h"
#include "src/operations/trust/invitations.h"
#include "src/operations/trust/keeper.h"
#include "src/operations/trust/login_renewal.h"
#include "src/operations/trust/parts.h"
#include "src/operations/trust/recorded_nodes.h"
#include "src/operations/trust/trust_command.h"
#include "src/operations/trust/user_certificates.h"
#include "src/services/frontend/config/flag_reader.h"
#include "src/services/frontend/config/values.h"
#include "src/services/frontend/etcd/errors.h"

namespace cairn::pki {
namespace {

// A member's side of `cairn leave`. The machine's certificates end with its removal, so it tells the rest
// by a secret.

Reply<frontend::Empty> NoteLeaving(Parts& parts, const Incoming<kLeavingCall>& call) {
  const trust::AnnounceLeave announce{call.request.member, call.request.hash};
  const Result<trust::Record> noted = co_await parts.Submit(announce, call.caller);
  if (!noted.ok()) co_return noted.status();
  co_return frontend::Empty();
}

Reply<frontend::Empty> NoteLeft(Parts& parts, const Incoming<kLeftCall>& call) {
  const trust::NoteErased erased{Fingerprint(call.request)};
  const Result<trust::Record> record = co_await parts.Submit(erased);
  if (!record.ok()) co_return record.status();
  const trust::Member* const leaver = trust::FindLeaver(*record, erased.hash);
  if (leaver == nullptr)
    co_return Status(StatusCode::kPermissionDenied, "no removed member has announced this secret");
  // The disks of a successor with the same name must stay.
  const bool has_successor =
      std::ranges::count(record->members, leaver->name, &trust::Member::name) > 0;
  if (!has_successor && parts.host.stores().Find(objects::kStoreName) != nullptr) {
    diskspb::Choice choice;
    choice.set_node(leaver->name);
    const auto asked = parts.Ask(objects::calls::kRemoveDisks, choice);
    const Result<cairnpb::Objects> removed = co_await asked;
    if (!removed.ok() && removed.status().code() != StatusCode::kNotFound)
      co_return Status(StatusCode::kUnavailable, removed.status().message());
  }
  audit::Write(audit::Kind::kChange, {.service = "process",
                                      .call = "Trust/Left",
                                      .peer = call.peer,
                                      .request = JsonObject().Text("name", leaver->name).End()});
  co_return frontend::Empty();
}

constexpr auto kPkiFlags = std::to_array<config::FlagSpec>({
    {"ca-auto-replace", config::FlagKind::kBool, "true", config::FlagTopic::kOwn,
     "replace the CAs after the removal of a member, if that locks nobody out",
     &config::kSingleSetting},
    {"certificate-hosts", config::FlagKind::kList, "", config::FlagTopic::kOwn,
     "more names and addresses for this member's certificates, such as a load balancer's",
     &config::kSingleSetting},
    {"certificate-lifetime", config::FlagKind::kDuration, kDefaultLifetime, config::FlagTopic::kOwn,
     "lifetime of the certificates that this member signs", &config::kSingleSetting},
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
  bool replaces_unasked = true;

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

bool ReplacesUnasked(const config::FlagValues& values) {
  return config::ParseBool(values.Get("ca-auto-replace")).value_or(false);
}

class Authority final : public frontend::Running {
 public:
  Authority(const frontend::Process& process, PkiConfig config) : config_(std::move(config)) {
    ServeAll(process.calls);
    if (config_.folder.empty()) return;
    parts_.emplace(process, config_.folder, config_.With(config_.settings));
    parts_->replaces_unasked = config_.replaces_unasked;
    checks_.emplace(process);
    keeper_.emplace(*parts_, process.removed);
    nodes_.emplace(*parts_, *keeper_);
  }

  void Describe(cairnpb::Vitals* vitals) const override {
    if (keeper_) keeper_->Describe(vitals);
  }

  void OnSettings(const config::FlagValues& values) override {
    const Result<Issuing> settings = ReadIssuing(values);
    if (!parts_ || !settings.ok()) return;
    parts_->own = config_.With(*settings);
    parts_->replaces_unasked = ReplacesUnasked(values);
    // If this fails, the next start lacks the names for a moment.
    parts_->UpdateFileLater(kHostsFile, Join(settings->hosts, ","));
  }

 private:
  void ServeAll(frontend::CallTable& table) {
    // Each change of the record judges its caller again, when it is applied.
    const auto serve = [this, &table](const auto& declared, auto handler) {
      Limit(table.Add(declared,
                      [this, handler](const auto& call) { return handler(*parts_, call); }));
    };
    serve(kAuthorityCall, ShowAuthority);
    serve(kCheckCall,
          [this](Parts& parts, const auto& call) { return checks_->Serve(parts, call); });
    serve(kRedeemCall, Redeem);
    serve(kStandingCall, TellStanding);
    serve(kEditionCall, [this](Parts&, const auto&) { return nodes_->calls().TellEdition(); });
    serve(kRenewCall,
          [this](Parts&, const auto& call) { return nodes_->calls().Renew(call.request); });
    serve(kCheckInCall, [this](Parts&, const auto& call) {
      return nodes_->calls().CheckIn(call.request, call.peer);
    });
    serve(kInviteCall, Invite);
    serve(kInvitationsCall, ListInvitations);
    serve(kEndInvitationCall, EndInvitation);
    serve(kTrustStatusCall, TellTrustStatus);
    serve(kReplaceCall, ReplaceAuthorities);
    serve(kSignUserCall, SignUser);
    serve(kSignLoginCall, SignUser);
    serve(kRenewLoginCall, RenewLogin);
    serve(kCertificatesCall, ListCertificates);
    serve(kRevokeCall, RevokeCertificate);
    serve(kRecordCall, RecordCertificate);
    serve(kLeavingCall, NoteLeaving);
    serve(kLeftCall, NoteLeft);
  }

  // Lets the handler run only if there is room. Its errors from the log get etcd's words.
  void Limit(frontend::ServedCall& served) {
    served.run = [this, run = served.run](std::string_view request, frontend::OpenCall call) {
      if (Status s = CheckRoom(request); !s.ok()) return call.Fail(s);
      ++open_calls_;
      call.send = [this, send = call.send](const Result<std::string>& answer) {
        --open_calls_;
        send(answer.ok() ? answer : etcd::ToEtcdError(answer.status()));
      };
      run(request, std::move(call));
    };
  }

  Status CheckRoom(std::string_view request) const {
    if (!parts_) {
      return {StatusCode::kFailedPrecondition,
              "this member is not from `cairn init` or `cairn join`; see "
              "docs/operating/changing-members.md"};
    }
    if (request.size() > 8192) return Invalid("the request is too long");
    if (open_calls_ < kMostCalls) return OkStatus();
    return {StatusCode::kUnavailable, "too many machines or users ask for certificates at once"};
  }

  const PkiConfig config_;
  std::optional<Parts> parts_;  // these four are there unless the service is off
  std::optional<CheckService> checks_;
  std::optional<Keeper> keeper_;
  std::optional<RecordedNodes> nodes_;
  size_t open_calls_ = 0;
};

// If this fails, the earlier files may still do. The running service tries again, and warns.
void PrepareFolder(const PkiConfig& pki, const std::string& data_dir, const env::Env& env) {
  const Folder folder(env.files, pki.folder);
  const auto log_failure = background::LogFailure("prepare --pki-dir");
  const auto found = datadir::ReadIdentity(env.files, data_dir);
  if (found.ok()) {
    log_failure(folder.RestoreKeysOf(found->identity.self));
  } else if (found.status().code() == StatusCode::kNotFound) {
    log_failure(folder.ReplaceUsedKeys());
    if (!folder.State().formerly.empty()) {
      log::Warn("this member has lost its data, so it has new keys, which the others still refuse",
                {{"what-to-do",
                  "mount its disk; if the data is gone, run `cairn member replace NAME` on another "
                  "member"}});
    }
  }
  Issuing settings = pki.settings;
  if (const auto saved = folder.Read(kHostsFile); saved.ok() && settings.hosts.empty()) {
    for (const std::string_view host : SplitList(*saved)) settings.hosts.emplace_back(host);
    std::erase_if(settings.hosts, std::not_fn(IsCertificateHost));
  }
  const Issuing own = pki.With(settings);
  log_failure(folder.Renew(own.hosts, own.lifetime));
}

Result<frontend::Setup> ConfigurePki(const config::FlagValues& values, config::TextOfFile,
                                     config::Common* member) {
  const Result<Issuing> settings = ReadIssuing(values);
  if (!settings.ok()) return settings.status();
  PkiConfig pki{std::string(values.Get("pki-dir")), {}, *settings, ReplacesUnasked(values)};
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

}  // namespace

frontend::Service AsService() {
  return {.flags = {kPkiFlags, "The cluster's own certificates:"},
          .commands = TrustCommands(),
          .configure = ConfigurePki};
}

}  // namespace cairn::pki
