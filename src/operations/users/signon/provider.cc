#include "src/operations/users/signon/provider.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_replace.h>

#include <algorithm>

#include "src/base/invalid.h"
#include "src/base/log.h"
#include "src/base/quoted.h"
#include "src/env/file.h"
#include "src/net/tls/network.h"
#include "src/net/tls/trial.h"
#include "src/services/s3/protocol/hashes.h"
#include "src/store/auth/login/base64.h"
#include "src/store/auth/login/digest.h"

namespace cairn::signon {
namespace {

// A key that the provider has withdrawn counts for this long, or for a day while it is away.
constexpr env::Duration kKeysFresh = std::chrono::minutes(5);
constexpr env::Duration kKeysUsable = std::chrono::hours(24);
// Anybody can cause a fetch, with a token of an unknown key.
constexpr env::Duration kBetweenFetches = env::seconds(1);
constexpr env::Duration kProviderTimeout = env::seconds(5);
// Forged tokens must leave room for those whose keys are known.
constexpr size_t kMostWaiters = 64;
constexpr size_t kMostDocumentBytes = 256 << 10;

bool HaveSameServer(const std::string& first, const std::string& second) {
  const auto a = client::ParseWebUrl(first), b = client::ParseWebUrl(second);
  return a.ok() && b.ok() && a->server == b->server;
}

// A provider may leave such a list out, and then counts as having the item.
bool Supports(const Json& discovery, const char* list, std::string_view item) {
  const auto* items = discovery.if_contains(list);
  return items == nullptr || !items->is_array() ||
         std::ranges::any_of(items->get_array(),
                             [&](const boost::json::value& each) { return TextOf(&each) == item; });
}

// Some providers refuse a scope that the client was not given, so this asks for no spare one.
std::string ScopesFor(const ProviderSettings& settings, const Json& discovery) {
  if (!settings.scopes.empty()) return settings.scopes;
  const auto uses = [&](std::string_view claim) {
    return settings.user_claim == claim || settings.roles_claim == claim;
  };
  std::string scopes = "openid";
  // Authentik sends the groups with the profile.
  if ((uses("groups") || uses("preferred_username") || uses("oid")) &&
      Supports(discovery, "scopes_supported", "profile"))
    scopes += " profile";
  if (uses("email") && Supports(discovery, "scopes_supported", "email")) scopes += " email";
  return scopes;
}

// The console keeps its address, because its tab has the flow's state only under that origin.
std::string RedirectOf(const ProviderSettings& settings, const CodeFlow& flow) {
  constexpr std::string_view kLoopback = "http://127.0.0.1:";
  const std::string& uri = flow.redirect_uri;
  const bool renamed =
      settings.login_on_localhost && uri.starts_with(kLoopback) && uri.ends_with("/callback");
  return renamed ? "http://localhost:" + uri.substr(kLoopback.size()) : uri;
}

}  // namespace

std::string CodeFlow::State() const {
  return auth::ToBase64(auth::View(auth::HmacSha256(verifier, "state")));
}

std::string CodeFlow::Nonce() const {
  return auth::ToBase64(auth::View(auth::HmacSha256(verifier, "nonce")));
}

namespace {

tls::Settings TrustOf(const ProviderSettings& settings) {
  tls::Settings trust;
  trust.ca_file = settings.ca_file;
  trust.protocols = {"http/1.1"};
  return trust;
}

}  // namespace

Status Provider::CheckFiles(env::FileSystem& files, const ProviderSettings& settings) {
  if (const Status s = tls::TryFiles(files, TrustOf(settings)); !s.ok())
    return Invalid(absl::StrReplaceAll(s.message(), {{"--trusted-ca-file", "ca-file"}}));
  for (const auto* path : {&settings.client_secret_file, &settings.bearer_token_file}) {
    const Status read = path->empty() ? OkStatus() : env::ReadWholeFile(files, *path).status();
    if (!read.ok())
      return Invalid("cannot use the provider " + Quoted(settings.name) + ": " + read.message());
  }
  return OkStatus();
}

Result<std::unique_ptr<Provider>> Provider::Make(const env::Env& env, ProviderSettings settings) {
  if (Status s = CheckFiles(env.files, settings); !s.ok()) return s;
  auto network = tls::Wrap(env, TrustOf(settings));
  if (!network.ok()) return network.status();
  std::unique_ptr<Provider> made(new Provider(env, std::move(settings)));
  made->network_ = *std::move(network);
  return made;
}

// It reads the file at each use, because Kubernetes replaces a pod's token.
Result<std::string> Provider::ReadSecret(const std::string& path) const {
  if (path.empty()) return std::string();
  const Result<std::string> text = env::ReadWholeFile(env_.files, path);
  if (!text.ok()) return Away(text.status().message());
  return std::string(absl::StripAsciiWhitespace(*text));
}

Status Provider::Away(const std::string& why) const {
  return {StatusCode::kUnavailable,
          "cannot use the provider " + Quoted(settings_.name) + ": " + why};
}

bool Provider::IsWithin(env::Duration age, const std::optional<env::Time>& time) const {
  return time && env_.executor.Now() - *time < age;
}

env::Routine<Result<Json>> Provider::Fetch(const std::string& url, const std::string& authorization,
                                           const std::string& form) {
  const Result<client::WebUrl> place = ParseProviderUrl(settings_, url);
  if (!place.ok()) co_return Away(place.status().message());
  const client::HttpFetch::Request request{.host = place->host,
                                           .path = place->path,
                                           .token = authorization,
                                           .timeout = kProviderTimeout,
                                           .content_type = form.empty() ? "" : kFormType,
                                           .body = form,
                                           .most_bytes = kMostDocumentBytes};
  const env::Future<Result<http::ClientAnswer>> answered;
  const auto fetch = std::make_unique<client::HttpFetch>(
      env_.executor, network_->Connect(place->server.ToAddress()), request, answered.Setter());
  const Result<http::ClientAnswer> answer = co_await answered;
  if (!answer.ok()) {
    co_return Away(
        url + ": " +
        absl::StrReplaceAll(answer.status().message(), {{"--trusted-ca-file", "ca-file"}}));
  }
  Json document = ParseJson(answer->body);
  if (answer->status == 200) co_return document;
  const std::string reason = document.contains("error") ? ": " + ProvidersReason(document) : "";
  if (!form.empty() && answer->status < 500 && !reason.empty())
    co_return Status(StatusCode::kUnauthenticated, "the provider refuses the code" + reason);
  co_return Away(url + " answers with the status " + std::to_string(answer->status) + reason);
}

env::Routine<Status> Provider::FetchKeys() {
  const Result<std::string> bearer = ReadSecret(settings_.bearer_token_file);
  if (!bearer.ok()) co_return bearer.status();
  std::string authorization = bearer->empty() ? "" : "Bearer " + *bearer;
  const std::string no_form;
  if (settings_.keys_url.empty() || !settings_.client_id.empty()) {
    const std::string& issuer = settings_.issuer;
    const std::string url =
        issuer + (issuer.ends_with('/') ? "" : "/") + ".well-known/openid-configuration";
    Result<Json> found = co_await Fetch(url, authorization, no_form);
    if (!found.ok()) co_return found.status();
    if (const std::string own = TextOf(*found, "issuer"); own != issuer)
      co_return Away("it calls itself " + Quoted(own) + "; set issuer to exactly that");
    discovery_ = *std::move(found);
  }
  const std::string url =
      settings_.keys_url.empty() ? TextOf(discovery_, "jwks_uri") : settings_.keys_url;
  // The token goes only to servers that the operator has named.
  if (settings_.keys_url.empty() && !HaveSameServer(url, settings_.issuer)) authorization.clear();
  const Result<Json> set = co_await Fetch(url, authorization, no_form);
  if (!set.ok()) co_return set.status();
  const boost::json::value* const keys = set->if_contains("keys");
  if (keys == nullptr || !keys->is_array())
    co_return Away(url + " has no list of keys; give the client a signing key at the provider");
  keys_ = KeySet(keys->get_array());
  fetched_ = env_.executor.Now();
  co_return OkStatus();
}

env::Future<> Provider::Refresh() {
  env::Future<> refreshed;
  waiters_.emplace_back(refreshed.Setter());
  refreshing_.Start(0, RefreshForWaiters());
  return refreshed;
}

env::Routine<> Provider::RefreshForWaiters() {
  while (!waiters_.empty()) {
    std::vector<env::Task> served = std::exchange(waiters_, {});
    last_fetch_ = co_await FetchKeys();
    tried_ = env_.executor.Now();
    if (!last_fetch_.ok() && warnings_.Allow(env_.executor.Now()))
      log::Warn("cannot fetch the keys of an identity provider", {{"error", last_fetch_}});
    for (env::Task& waiter : served) waiter();
    co_await env::Sleep(env_.executor, kBetweenFetches);
  }
}

env::Routine<Status> Provider::CheckSignature(const WebToken& token) {
  const auto verifies = [&] { return IsWithin(kKeysUsable, fetched_) && keys_.Verify(token); };
  if (IsWithin(kKeysFresh, tried_) && verifies()) co_return OkStatus();
  const bool crowded = waiters_.size() >= kMostWaiters;
  if (!crowded) co_await Refresh();
  if (verifies()) co_return OkStatus();
  if (crowded) co_return Away("too many sign-ons wait for it; try again");
  if (!last_fetch_.ok()) co_return last_fetch_;
  co_return BadToken("its signature fits no key of the provider " + Quoted(settings_.name));
}

env::Routine<Result<std::string>> Provider::Endpoint(const char* name) {
  if (!IsWithin(kKeysFresh, fetched_)) {
    if (waiters_.size() >= kMostWaiters) co_return Away("too many sign-ons wait for it; try again");
    co_await Refresh();
    if (!last_fetch_.ok()) co_return last_fetch_;
  }
  std::string url = TextOf(discovery_, name);
  const Status usable = ParseProviderUrl(settings_, url).status();
  if (!usable.ok()) co_return Away(std::string(name) + ": " + usable.message());
  co_return url;
}

env::Routine<Result<std::string>> Provider::LoginUrl(const CodeFlow& flow) {
  const Result<std::string> url = co_await Endpoint("authorization_endpoint");
  if (!url.ok()) co_return url;
  Form query;
  query.emplace_back("response_type", "code");
  query.emplace_back("client_id", settings_.client_id);
  query.emplace_back("redirect_uri", RedirectOf(settings_, flow));
  query.emplace_back("scope", ScopesFor(settings_, discovery_));
  query.emplace_back("state", flow.State());
  query.emplace_back("nonce", flow.Nonce());
  query.emplace_back("code_challenge_method", "S256");
  query.emplace_back("code_challenge",
                     auth::ToBase64(s3::Hash(s3::Algorithm::kSha256, flow.verifier).view()));
  const char separator = url->find('?') == std::string::npos ? '?' : '&';
  co_return url.value() + separator + EncodeForm(query);
}

env::Routine<Result<WebToken>> Provider::Redeem(const CodeFlow& flow, const std::string& code) {
  const Result<std::string> url = co_await Endpoint("token_endpoint");
  if (!url.ok()) co_return url.status();
  const Result<std::string> secret = ReadSecret(settings_.client_secret_file);
  if (!secret.ok()) co_return secret.status();
  Form form;
  form.emplace_back("grant_type", "authorization_code");
  form.emplace_back("code", code);
  form.emplace_back("redirect_uri", RedirectOf(settings_, flow));
  form.emplace_back("code_verifier", flow.verifier);
  std::string authorization;
  if (!secret->empty() &&
      Supports(discovery_, "token_endpoint_auth_methods_supported", "client_secret_basic")) {
    authorization = "Basic " + s3::Base64(Escaped(settings_.client_id) + ':' + Escaped(*secret));
  } else {
    form.emplace_back("client_id", settings_.client_id);
    if (!secret->empty()) form.emplace_back("client_secret", *secret);
  }
  const std::string body = EncodeForm(form);
  const Result<Json> answer = co_await Fetch(*url, authorization, body);
  if (!answer.ok()) {
    // The person sees this too, but only an operator can renew the client's secret.
    if (refusals_.Allow(env_.executor.Now()))
      log::Warn("an identity provider gives no token",
                {{"provider", settings_.name}, {"error", answer.status()}});
    co_return answer.status();
  }
  if (!answer->contains("id_token"))
    co_return Away("it gives no ID token; scopes must have openid");
  Result<WebToken> token = WebToken::Parse(TextOf(*answer, "id_token"));
  if (token.ok() && (!token->IsFor(settings_) || token->IsOfAnotherThan(settings_.client_id) ||
                     TextOf(token->claims, "nonce") != flow.Nonce()))
    co_return BadToken("its issuer, audience, azp or nonce is that of another sign-on");
  co_return token;
}

}  // namespace cairn::signon
