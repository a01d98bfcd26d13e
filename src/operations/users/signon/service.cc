#include "src/operations/users/signon/service.h"

#include <algorithm>
#include <array>
#include <functional>
#include <optional>
#include <utility>

#include "src/base/audit.h"
#include "src/base/invalid.h"
#include "src/cluster/background/proposal.h"
#include "src/cluster/background/runner.h"
#include "src/env/side_loop.h"
#include "src/objects/catalog/temporary_keys.h"
#include "src/objects/node/node.h"
#include "src/operations/users/signon/login_command.h"
#include "src/operations/users/signon/provider.h"
#include "src/services/console/calls.h"
#include "src/services/router/etcd_front_end.h"
#include "src/services/router/user_copies.h"
#include "src/services/s3/protocol/times.h"
#include "src/store/auth/login/base64.h"
#include "src/store/auth/login/temporary_password.h"

namespace cairn::signon {
namespace {

constexpr auto kSignOnFlags = std::to_array<config::FlagSpec>({
    {"oidc-file", config::FlagKind::kPath, "", config::FlagTopic::kOwn,
     "YAML file with the OpenID Connect providers whose users may sign on"},
});

// Anybody can make these calls, and the check of a signature runs on the first group's loop.
constexpr size_t kMostOpenCalls = 256;
constexpr size_t kMostFormBytes = 32 << 10;
constexpr env::Duration kBetweenChecks = env::milliseconds(5);
constexpr env::Duration kStoreTimeout = env::seconds(7);
// One store without a majority must not keep people from the others.
constexpr env::Duration kWaitForCopies = env::seconds(4);

using Providers = std::vector<std::unique_ptr<Provider>>;

struct SignedOn {
  std::string user, secret;
  int64_t until = 0;
};

Status TooManySignOns() {
  return {StatusCode::kUnavailable, "too many sign-ons at once; try again"};
}

void AuditSignOn(const auth::SignOn& sign_on, std::string_view peer) {
  std::vector<std::string> roles = sign_on.roles;
  for (std::string& role : roles) role = Quoted(role);
  // This target chooses the cluster's own file, which others must not be able to flood.
  const bool as_root = std::ranges::count(sign_on.roles, auth::kRoot) > 0;
  audit::Write(audit::Kind::kChange, {.service = "cairn",
                                      .call = "SignOn",
                                      .user = sign_on.user,
                                      .peer = peer,
                                      .target = as_root ? "default" : "",
                                      .request = JsonObject().List("roles", roles).End()});
}

void Respond(const Result<std::string>& answer, std::string_view peer, http::HttpCall& call) {
  if (answer.ok()) return call.Reply(200, "application/json", *answer);
  const Status why = answer.status();
  const int code = why.code() == StatusCode::kOutOfRange ? 401 : etcd::HttpStatusOf(why.code());
  if (code == 401 || code == 403) {
    audit::Write(audit::Kind::kRefusal,
                 {.service = "cairn", .call = "SignOn", .peer = peer, .error = why.message()});
  }
  call.Reply(code, "application/json", JsonObject().Text("error", why.message()).End());
}

class SignOnService final : public frontend::Running {
 public:
  SignOnService(const frontend::Process& process, Providers providers)
      : executor_(process.env.executor),
        host_(process.host),
        clients_(process.clients),
        providers_(std::move(providers)),
        runner_(executor_, "", env::seconds(1)),
        expiry_(runner_, "end sign-ons", "entries",
                std::bind_front(&SignOnService::RemoveEnded, this)) {
    // The first sign-on should find the other members' clocks known.
    if (!providers_.empty()) host_.UseClock();
    clients_.ExtendFirst([this](etcd::StoreApi& api) {
      api.site().HandleHttp(std::string(kRoutes), std::bind_front(&SignOnService::OnRequest, this));
    });
    runner_.ReportTo(host_.board());
    if (objects::Node* const node = process.objects.node.get())
      node->SetSignOn(std::bind_front(&SignOnService::OnWebToken, this, &node->host()));
  }

  void Describe(cairnpb::Vitals*) const override {}

 private:
  struct Request {
    std::string route, peer;
    Form form;
    env::Duration longest = env::Duration::max();
  };
  using Answer = env::Routine<Result<std::string>>;
  using Outcome = env::Routine<Result<SignedOn>>;

  // Valid in this turn. Null while this member's copy of the default store cannot be used.
  member::StoreCopy* FirstGroup() const {
    member::StoreCopy* const group = host_.Find(kFirstGroup);
    return group != nullptr && group->serves() && group->damage().ok() ? group : nullptr;
  }

  env::Future<Result<std::string>> Propose(std::string command) {
    env::Future<Result<std::string>> applied;
    member::StoreHandle(host_, kFirstGroup)
        .Propose(std::move(command), executor_.Now() + kStoreTimeout, applied.Setter());
    return applied;
  }

  env::Future<Status> CatchUp() {
    env::Future<Status> fresh;
    member::StoreHandle(host_, kFirstGroup)
        .Read(
            executor_.Now() + kStoreTimeout, [](member::StoreCopy&) { return std::string(); },
            background::StatusSetter(fresh));
    return fresh;
  }

  env::Future<> TurnToCheck() {
    const env::Time turn = std::max(next_check_, executor_.Now());
    next_check_ = turn + kBetweenChecks;
    return env::Sleep(executor_, turn - executor_.Now());
  }

  std::string DrawSecret() {
    std::string secret(auth::kSecretBytes, '\0');
    executor_.FillSecret(secret);
    return secret;
  }

  // It also runs without providers, because the operator may have removed them.
  env::Routine<Status> RemoveEnded(background::Job& job) {
    for (;; job.Advance()) {
      member::StoreCopy* const group = FirstGroup();
      if (group == nullptr || group->replica().leader() != host_.self()) co_return OkStatus();
      const std::optional<uint64_t> due = auth::FirstEndOfSignOn(group->store());
      if (!due) co_return OkStatus();
      const int64_t reached = host_.UseClock().ReachedMs().value_or(0);
      if (std::cmp_less(reached, *due)) co_return OkStatus();
      const Result<std::string> ended =
          co_await Propose(auth::EndSignOnsCommand(static_cast<uint64_t>(reached)));
      if (!ended.ok()) co_return ended.status();
    }
  }

  // ---- From a token to a user

  Result<auth::SignOn> Prepare(const ProviderSettings& provider, const WebToken& token,
                               env::Duration longest) {
    member::StoreCopy* const group = FirstGroup();
    if (group == nullptr)
      return Status(StatusCode::kUnavailable, "this member does not serve; ask another");
    const std::optional<int64_t> reached = host_.UseClock().ReachedMs();
    if (!reached) {
      return Status(StatusCode::kUnavailable,
                    "no majority of the members agrees on the time; synchronise their clocks");
    }
    Result<auth::SignOn> sign_on = ReadClaims(token, provider, host_.UseClock().NowMs());
    if (!sign_on.ok()) return sign_on;
    // A public provider gives tokens to everybody, and these must not reach the log.
    if (sign_on->roles.empty() && group->directory().FindUser(sign_on->user) == nullptr)
      return NoRole(token, provider, *sign_on);
    sign_on->terms.until = static_cast<uint64_t>(*reached + std::min(longest, provider.lifetime) /
                                                                env::milliseconds(1));
    sign_on->secret = DrawSecret();
    return sign_on;
  }

  Outcome Admit(Provider& provider, const WebToken& token, const Request& request) {
    const Status verified = co_await provider.CheckSignature(token);
    if (!verified.ok()) co_return verified;
    const Status fresh = co_await CatchUp();
    if (!fresh.ok()) co_return fresh;
    const Result<auth::SignOn> sign_on = Prepare(provider.settings(), token, request.longest);
    if (!sign_on.ok()) co_return sign_on.status();
    const Result<std::string> secret = co_await Propose(auth::SignOnCommand(*sign_on));
    if (!secret.ok()) co_return secret.status();
    if (!secret->empty()) AuditSignOn(*sign_on, request.peer);
    if (FirstGroup() != nullptr) {
      const env::Future<Status> copied;
      clients_.user_copies().Await(executor_.Now() + kWaitForCopies, copied.Setter());
      std::ignore = co_await copied;
    }
    if (secret->empty()) co_return NoRole(token, provider.settings(), *sign_on);
    const SignedOn who{sign_on->user, *secret, static_cast<int64_t>(sign_on->terms.until)};
    co_return who;
  }

  Outcome ByToken(const Request& request) {
    co_await TurnToCheck();
    const Result<WebToken> token = WebToken::Parse(TextOf(request.form, "token"));
    if (!token.ok()) co_return token.status();
    for (const auto& provider : providers_) {
      if (token->IsFor(provider->settings())) co_return co_await Admit(*provider, *token, request);
    }
    const std::vector<std::string> audiences = token->Values("aud");
    for (const auto& provider : providers_) {
      const ProviderSettings& settings = provider->settings();
      if (settings.issuer != TextOf(token->claims, "iss") ||
          std::ranges::count(audiences, settings.client_id) == 0)
        continue;
      co_return BadToken("it was issued to the client " + Quoted(TextOf(token->claims, "azp")) +
                         " (azp). To take other clients' tokens, give the provider " +
                         settings.name + " the setting `audience: " + settings.client_id + "`");
    }
    co_return BadToken("no provider in this member's --oidc-file has the issuer " +
                       Quoted(TextOf(token->claims, "iss")) + " and the audience " +
                       Quoted(Join(audiences, ", ")));
  }

  Outcome ByCode(const Request& request) {
    co_await TurnToCheck();
    const Result<Provider*> provider = ProviderForPeople(request.form);
    if (!provider.ok()) co_return provider.status();
    // One provider must not get the code of another (RFC 9207).
    const std::string issuer = TextOf(request.form, "iss"), code = TextOf(request.form, "code");
    if (!issuer.empty() && issuer != (*provider)->settings().issuer)
      co_return Status(StatusCode::kUnauthenticated, "the code is from another provider");
    const CodeFlow flow{TextOf(request.form, "redirect_uri"), TextOf(request.form, "verifier")};
    const Result<WebToken> token = co_await provider.value()->Redeem(flow, code);
    if (!token.ok()) co_return token.status();
    co_return co_await Admit(**provider, *token, request);
  }

  // ---- For STS

  using IdentityReply = env::Reply<Result<objects::WebIdentity>>;

  // It runs on the loop of `files`.
  void OnWebToken(member::HostView* files, std::string token, uint32_t seconds,
                  objects::Done<objects::WebIdentity> done) {
    Request request;
    request.form.emplace_back("token", std::move(token));
    request.longest = env::seconds(seconds);
    const auto serve = [this, request](const IdentityReply& back) {
      if (calls_.size() >= kMostOpenCalls) return back(TooManySignOns());
      calls_.Start(++last_call_, ServeWebToken(request, back));
    };
    env::Ask<Result<objects::WebIdentity>>(files->executor(), executor_, serve, std::move(done));
  }

  env::Routine<> ServeWebToken(Request request, IdentityReply done) {
    const Result<SignedOn> who = co_await ByToken(request);
    if (!who.ok()) co_return done(who.status());
    done(objects::WebIdentity{who->user, who->until});
  }

  // ---- For the console and `cairn login`

  void OnRequest(const http::HttpRequest& raw, http::HttpCall call) {
    const std::string route(raw.path.substr(kRoutes.size()));
    if (route == "providers")
      return Respond(JsonObject().List("providers", NamesForPeople()).End(), raw.peer, call);
    if (route != "begin" && route != "finish" && route != "token")
      return Respond(Status(StatusCode::kNotFound, "not found"), raw.peer, call);
    if (raw.method != "POST" || raw.body.size() > kMostFormBytes)
      return Respond(Invalid("POST a form of up to 32 KiB"), raw.peer, call);
    if (calls_.size() >= kMostOpenCalls) return Respond(TooManySignOns(), raw.peer, call);
    calls_.Start(++last_call_, Serve({route, std::string(raw.peer), ParseForm(raw.body)}, call));
  }

  env::Routine<> Serve(Request request, http::HttpCall call) {
    const Answer work = request.route == "begin" ? Begin(request) : GiveCredentials(request);
    const Result<std::string> answer = co_await work;
    Respond(answer, request.peer, call);
  }

  // In quotes.
  std::vector<std::string> NamesForPeople() const {
    std::vector<std::string> names;
    for (const auto& provider : providers_) {
      if (!provider->settings().client_id.empty())
        names.push_back(Quoted(provider->settings().name));
    }
    return names;
  }

  Result<Provider*> ProviderForPeople(const Form& form) const {
    const std::string name = TextOf(form, "provider");
    const std::vector<std::string> names = NamesForPeople();
    for (const auto& provider : providers_) {
      const ProviderSettings& its = provider->settings();
      if (!its.client_id.empty() && (name.empty() ? names.size() == 1 : name == its.name))
        return provider.get();
    }
    return Invalid(names.empty() ? "this member's --oidc-file has no provider with a client-id"
                                 : "choose a provider: " + Join(names, ", "));
  }

  Answer Begin(const Request& request) {
    const Result<Provider*> provider = ProviderForPeople(request.form);
    if (!provider.ok()) co_return provider.status();
    // The provider compares the address with those that its operator has registered.
    const CodeFlow flow{TextOf(request.form, "redirect_uri"), auth::ToBase64(DrawSecret())};
    const Result<std::string> url = co_await provider.value()->LoginUrl(flow);
    if (!url.ok()) co_return url;
    co_return JsonObject()
        .Text("url", *url)
        .Text("state", flow.State())
        .Text("verifier", flow.verifier)
        .End();
  }

  Answer GiveCredentials(const Request& request) {
    const Outcome work = request.route == "token" ? ByToken(request) : ByCode(request);
    const Result<SignedOn> who = co_await work;
    if (!who.ok()) co_return who.status();
    catalogpb::SessionToken session;
    session.set_user(who->user);
    session.set_until(who->until);
    const std::string token = session.SerializeAsString();
    catalogpb::AccessKey key;
    objects::DeriveTemporaryKey(who->secret, token, &key);
    co_return JsonObject()
        .Text("user", who->user)
        .Text("password", auth::TemporaryPassword(who->secret, who->until))
        .Text("access_key_id", key.id())
        .Text("secret_access_key", key.secret())
        .Text("session_token", auth::ToBase64(token))
        .Text("expiration", s3::XmlTime(who->until))
        .End();
  }

  env::Executor& executor_;
  member::HostView& host_;
  router::EtcdFrontEnd& clients_;
  const Providers providers_;
  background::Runner runner_;
  background::Job expiry_;
  env::Time next_check_;
  uint64_t last_call_ = 0;
  env::RoutineSet<uint64_t> calls_;
};

Status FaultOfFile(const Status& why) {
  return Invalid("--oidc-file: " + why.message() + "; see docs/operating/sign-on.md");
}

Result<std::unique_ptr<frontend::Running>> StartSignOn(const std::vector<ProviderSettings>& all,
                                                       const frontend::Process& process) {
  Providers providers;
  for (const ProviderSettings& settings : all) {
    auto provider = Provider::Make(process.loops.env(), settings);
    if (!provider.ok()) return FaultOfFile(provider.status());
    providers.push_back(*std::move(provider));
  }
  return std::unique_ptr<frontend::Running>(
      std::make_unique<SignOnService>(process, std::move(providers)));
}

Result<frontend::Setup> ConfigureSignOn(const config::FlagValues& values, config::TextOfFile read,
                                        config::Common*) {
  Result<std::vector<ProviderSettings>> providers = std::vector<ProviderSettings>();
  if (const std::string path(values.Get("oidc-file")); !path.empty()) {
    const Result<std::string> text = read(path);
    if (!text.ok()) return FaultOfFile(text.status());
    providers = ParseProviders(*text);
  }
  if (!providers.ok()) return FaultOfFile(providers.status());
  frontend::Setup setup;
  setup.check_files = [all = *providers](env::FileSystem& files, const cairnpb::Report&) {
    for (const ProviderSettings& settings : all) {
      if (Status s = Provider::CheckFiles(files, settings); !s.ok()) return FaultOfFile(s);
    }
    return OkStatus();
  };
  setup.start = std::bind_front(StartSignOn, *std::move(providers));
  return setup;
}

}  // namespace

frontend::Service AsService() {
  return {.flags = {kSignOnFlags, "Single sign-on:"},
          .commands = {LoginCommand()},
          .configure = ConfigureSignOn};
}

}  // namespace cairn::signon
