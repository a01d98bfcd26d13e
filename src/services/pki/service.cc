#include "src/services/pki/service.h"

#include "proto/cairn/ledger.pb.h"
#include "src/base/audit.h"
#include "src/base/log.h"
#include "src/env/log_limit.h"
#include "src/env/routine.h"
#include "src/objects/remote/token.h"
#include "src/services/common/config/flag_reader.h"
#include "src/services/etcd/wiring/etcd_front_end.h"
#include "src/services/pki/folder.h"
#include "src/services/pki/join_command.h"
#include "src/services/s3/wiring/calls.h"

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

// Strangers can make these calls, and each waits for the disk.
constexpr size_t kMostCalls = 64;

struct PkiConfig {
  std::string folder;  // empty: the service is off
  std::vector<std::string> hosts;
  int64_t lifetime = 0;  // seconds
};

// The certificate is renewed as long as this token is valid.
std::string NodeName(uint64_t cluster, uint64_t token) {
  return "cairn:node:" + log::Hex(cluster) + ":" + std::to_string(token);
}

audit::Details DescribeInvite(std::string_view request, std::string_view /*answer*/) {
  const auto terms = codec::Parse<Terms>(request);
  return {.request = terms ? "{\"role\":" + Quoted(NameOf(terms->role)) + "}" : ""};
}

class Authority final : public frontend::Running {
 public:
  Authority(const frontend::Process& process, PkiConfig config)
      : executor_(process.env.executor),
        host_(process.host),
        call_as_root_(process.call_as_root),
        config_(std::move(config)),
        folder_(process.env.files, config_.folder) {
    process.clients.ExtendFirst([this](etcd::StoreApi& api) {
      Serve(api.site(), kAuthorityCall, &Authority::Show);
      Serve(api.site(), kRedeemCall, &Authority::Redeem);
      Serve(api.site(), kRenewCall, &Authority::RenewNode);
    });
    if (config_.folder.empty()) return;
    worker_ = executor_.NewWorker("pki", env::Priority::kOrdinary);
    routines_.Start(0, KeepFiles());
  }

  void Describe(cairnpb::Vitals*) const override {}
  std::vector<frontend::RootCall> RootCalls() override {
    const auto invite = [this](std::string_view request, env::Time, const Answer& answer) {
      Begin(&Authority::Invite, {std::string(request), ""}, answer);
    };
    return {{kInviteCall, invite, DescribeInvite}};
  }

 private:
  struct Call {
    std::string request, peer;
  };
  using Answer = frontend::RootCall::Answer;
  using Reply = env::Routine<Result<std::string>>;
  using Handler = Reply (Authority::*)(const Call&);

  int64_t Now() const { return executor_.UnixNanos() / 1'000'000'000; }

  // One at a time, so two machines cannot claim one token.
  template <class Method, class... Arguments>
  auto InFolder(Method method, const Arguments&... arguments) {
    using T = std::invoke_result_t<Method, const Folder&, const Arguments&...>;
    env::Future<T> future;
    const auto made = std::make_shared<std::optional<T>>();
    worker_->Run([this, made, method, arguments...] { *made = (folder_.*method)(arguments...); },
                 [made, set = future.Setter()] { set(std::move(**made)); });
    return future;
  }

  env::Future<Result<std::string>> CallAsRoot(const char* path, const std::string& request) {
    env::Future<Result<std::string>> answer;
    call_as_root_(path, request, executor_.Now() + env::seconds(4), answer.Setter());
    return answer;
  }

  void Serve(http::Routes& routes, const char* path, Handler handler) {
    routes.HandleUnary(path, [this, handler](const http::CallInfo& info, std::string_view request,
                                             http::UnaryCall call) {
      Begin(handler, {std::string(request), std::string(info.peer)},
            [call](const Result<std::string>& reply) mutable {
              reply.ok() ? call.Reply(*reply) : call.Fail(reply.status());
            });
    });
  }

  void Begin(Handler handler, Call call, const Answer& answer) {
    if (config_.folder.empty()) {
      return answer(Status(StatusCode::kFailedPrecondition,
                           "this member is not from `cairn init` or `cairn join`; see "
                           "docs/operating/changing-members.md"));
    }
    if (call.request.size() > 8192) return answer(Invalid("the request is too long"));
    if (routines_.size() > kMostCalls)
      return answer(Status(StatusCode::kUnavailable, "too many machines join at once"));
    routines_.Start(++last_call_, Run(handler, std::move(call), answer));
  }

  env::Routine<> Run(Handler handler, Call call, Answer answer) {
    Reply routine = (this->*handler)(call);
    const Result<std::string> reply = co_await routine;
    answer(reply);
  }

  Reply Show(const Call&) { co_return co_await InFolder(&Folder::Read, std::string("ca.pem")); }

  Reply Invite(const Call& call) {
    const auto terms = codec::Parse<Terms>(call.request);
    if (!terms) co_return Invalid("the request is malformed");
    const uint64_t cluster = host_.group().cluster().id().value;
    const Result<std::string> authorities = co_await Show(call);
    if (!authorities.ok()) co_return authorities;
    JoinToken token{*terms, cluster, config_.hosts.front(), Fingerprint(*authorities),
                    std::string(16, 0)};
    executor_.FillSecret(token.secret);
    const Invitation invitation{*terms, Now()};
    const Status kept = co_await InFolder(&Folder::Keep, token.secret, invitation);
    if (!kept.ok()) co_return kept;
    co_return FormatJoinToken(token);
  }

  Reply Redeem(const Call& call) {
    const auto applicant = codec::Parse<Application>(call.request);
    if (!applicant || !IsHost(applicant->address) || !objects::CheckNodeName(applicant->name).ok())
      co_return Invalid("the request is malformed");
    const auto from = membership::ParseUrl("https://" + call.peer);
    const std::string source = from.ok() ? from->host : "";
    Result<Invitation> invitation = co_await InFolder(&Folder::Claim, *applicant, source, Now());
    if (!invitation.ok()) co_return invitation.status();
    Announce(*applicant, NameOf(invitation->terms.role), call.peer);
    if (invitation->terms.role != Role::kMember)
      co_return co_await AdmitNode(*applicant, *invitation);
    Result<Admission> admission = co_await InFolder(&Folder::Authorities);
    if (!admission.ok()) co_return admission.status();
    admission->lifetime_seconds = config_.lifetime;
    co_return codec::Encode(*admission);
  }

  static void Announce(const Application& who, const std::string& role, const std::string& peer) {
    log::Info("a machine joins", {{"name", who.name}, {"as", role}, {"remote-addr", peer}});
    audit::Write(audit::Kind::kChange,
                 {.service = "process",
                  .call = "Join/Redeem",
                  .peer = peer,
                  .request = "{\"role\":" + Quoted(role) + ",\"name\":" + Quoted(who.name) + "}"});
  }

  Reply AdmitNode(const Application& applicant, Invitation& invitation) {
    if (invitation.node_token.empty()) {
      using objects::pb::TokenRecord;
      objects::pb::TokenChange change;
      change.mutable_add()->set_name(applicant.name);
      change.mutable_add()->set_use(
          invitation.terms.role == Role::kWorker ? TokenRecord::WORKER : TokenRecord::DATA_NODE);
      const auto made = co_await CallAsRoot(s3::calls::kChangeTokens, change.SerializeAsString());
      // A new cluster needs a moment for its stores.
      if (!made.ok()) co_return Status(StatusCode::kUnavailable, made.status().message());
      invitation.node_token = *made;
      const Status kept = co_await InFolder(&Folder::Keep, applicant.secret, invitation);
      if (!kept.ok()) co_return kept;
    }
    const Result<objects::Token> token = objects::ParseToken(invitation.node_token);
    if (!token.ok()) co_return token.status();
    const tls::Signed node{NodeName(token->key.cluster.value, token->key.token),
                           std::vector(1, applicant.address), applicant.public_key,
                           config_.lifetime};
    const Result<NodeFiles> files = co_await InFolder(&Folder::SignNode, node);
    if (!files.ok()) co_return files.status();
    const Admission admission{*files, invitation.node_token};
    co_return codec::Encode(admission);
  }

  Reply RenewNode(const Call& call) {
    const Status ended(StatusCode::kPermissionDenied,
                       "the cluster does not know this node; join again with a new token");
    const auto trusted = co_await InFolder(&Folder::Read, std::string("peer-ca.pem"));
    if (!trusted.ok()) co_return trusted;
    std::optional<tls::Signed> node = tls::ReadSigned(call.request, *trusted);
    if (!node) co_return ended;
    const auto listed = co_await CallAsRoot(s3::calls::kTokens, std::string());
    if (!listed.ok()) co_return listed;
    const auto is_its = [&](const objects::pb::TokenRecord& token) {
      return NodeName(token.cluster(), token.id()) == node->common_name;
    };
    objects::pb::Tokens all;
    if (!all.ParseFromString(*listed) || std::ranges::none_of(all.tokens(), is_its))
      co_return ended;
    node->lifetime_seconds = config_.lifetime;
    const Result<NodeFiles> files = co_await InFolder(&Folder::SignNode, *node);
    if (!files.ok()) co_return files.status();
    co_return codec::Encode(*files);
  }

  // For client.sh. This member comes first.
  std::string Endpoints() const {
    std::string text = UrlOf(config_.hosts.front(), kClientPort);
    if (host_.Find(kFirstGroup) == nullptr) return text;
    for (const membership::Member& member : host_.group().cluster().Members()) {
      if (member.id != host_.self() && !member.client_urls.empty())
        text += "," + member.client_urls.front();
    }
    return text;
  }

  // It renews at once, because the attempt before the start may have failed.
  env::Routine<> KeepFiles() {
    std::string written;
    env::LogLimit warnings;
    for (int64_t renewed = 0;;) {
      Status kept;
      if (const int64_t now = Now(); IsRenewalDue(renewed, now, config_.lifetime)) {
        worker_->Run([this, now] { folder_.ForgetExpired(now); }, [] {});
        kept = co_await InFolder(&Folder::Renew, config_.hosts, config_.lifetime);
        if (kept.ok()) renewed = now;
      }
      if (const std::string endpoints = Endpoints(); kept.ok() && endpoints != written) {
        kept = co_await InFolder(&Folder::Write, std::string("endpoints"), endpoints);
        if (kept.ok()) written = endpoints;
      }
      if (!kept.ok() && warnings.Allow(executor_.Now())) WarnOf(kept);
      co_await env::Sleep(executor_, env::seconds(1));
    }
  }

  static void WarnOf(const Status& why) {
    log::Warn("cannot renew the files in --pki-dir", {{"error", why}});
  }

  env::Executor& executor_;
  member::HostView& host_;
  const decltype(frontend::Process::call_as_root) call_as_root_;
  const PkiConfig config_;
  const Folder folder_;
  uint64_t last_call_ = 0;
  std::unique_ptr<env::Worker> worker_;
  env::RoutineSet<uint64_t> routines_;
};

Result<frontend::Setup> ConfigurePki(const config::FlagValues& values, config::TextOfFile,
                                     config::Common* member) {
  const Result<int64_t> lifetime = ReadLifetime(values.Get("certificate-lifetime"));
  if (!lifetime.ok()) return lifetime.status();
  PkiConfig pki{std::string(values.Get("pki-dir")), {}, *lifetime};
  for (const auto& urls : {member->advertise_client_urls, member->advertise_peer_urls}) {
    for (const membership::Url& url : urls) {
      if (IsHost(url.host) && std::ranges::count(pki.hosts, url.host) == 0)
        pki.hosts.push_back(url.host);
    }
  }
  if (!pki.folder.empty() && pki.hosts.empty())
    return Invalid("--pki-dir needs a host name or an IP address in --advertise-client-urls");
  for (const std::string& host : values.GetList("certificate-hosts")) {
    if (!IsHost(host.substr(host.starts_with("*.") ? 2 : 0)))
      return Invalid("--certificate-hosts: " + Quoted(host) + " is no host name or IP address");
    pki.hosts.push_back(host);
  }
  frontend::Setup setup;
  // If this fails, the earlier files may still do. The running service tries again, and warns.
  setup.prepare = [pki](const env::Env& env) {
    if (!pki.folder.empty()) (void)Folder(env.files, pki.folder).Renew(pki.hosts, pki.lifetime);
  };
  setup.start = [pki](const frontend::Process& process) {
    return std::unique_ptr<frontend::Running>(std::make_unique<Authority>(process, pki));
  };
  return setup;
}

}  // namespace

frontend::Service AsService() {
  return {.flags = {kPkiFlags, "The cluster's own certificates:"},
          .commands = JoinCommands(),
          .configure = ConfigurePki};
}

}  // namespace cairn::pki
