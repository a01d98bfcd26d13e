#include "src/services/s3/link/gateway_link.h"

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/retry.h"
#include "src/base/rotation.h"
#include "src/base/text.h"
#include "src/services/frontend/client/from_file.h"
#include "src/services/s3/link/amazon_host.h"
#include "src/services/s3/link/http_link.h"
#include "src/services/s3/link/key_source.h"
#include "src/services/s3/link/variables.h"
#include "src/services/s3/protocol/encoding.h"
#include "src/services/s3/protocol/times.h"
#include "src/services/s3/protocol/xml.h"

namespace cairn::s3 {
namespace {

// A gateway that has never answered is more likely a wrong address.
constexpr env::Duration kFirstTimeout = env::seconds(2);
// Our own gateways are back after an election. A foreign store may be asking for less load.
constexpr RetryRule kOwnRetry{.timeout = RetryRule::kForever};
constexpr RetryRule kForeignRetry{.timeout = RetryRule::kForever,
                                  .first_pause = env::milliseconds(100),
                                  .longest_pause = env::seconds(20)};
constexpr int kMostCorrections = 6;

Result<client::WebUrl> ParseEndpoint(std::string text) {
  while (text.ends_with('/')) text.pop_back();
  const size_t slashes = text.find("://");
  if (slashes == std::string::npos) {
    return Invalid("AWS_ENDPOINT_URL must begin with http:// or https://");
  }
  std::string host = text.substr(slashes + 3);
  if (host.find(':') == std::string::npos || host.ends_with(']')) {
    text += slashes == std::string_view("https").size() ? ":443" : ":80";
  }
  Result<membership::Url> url = membership::ParseUrl(text);
  if (!url.ok()) return Invalid("AWS_ENDPOINT_URL is wrong: " + url.status().message());
  return client::WebUrl{*std::move(url), std::move(host), "/"};
}

std::string SchemeOf(const client::WebUrl& url) {
  return url.server.tls() ? "https://" : "http://";
}

// Whether a store may pass a request on to `host`, with its signature, its token and its bytes.
bool BelongsTo(const client::WebUrl& store, const std::string& host) {
  const std::string& own = store.server.host;
  return absl::EndsWithIgnoreCase("." + host, "." + own) ||
         (AmazonHost::Of(own) && AmazonHost::Of(host));
}

// The document of an error. It is empty if the body is none.
XmlElement ErrorIn(const ClientAnswer& answer) {
  XmlElement error;
  return ParseXml(answer.body, "Error", &error) ? XmlElement() : error;
}

class LinkToS3 final : public GatewayLink {
 public:
  LinkToS3(const env::Env& env, std::vector<std::string> variables, Options options)
      : variables_(std::move(variables)), options_(std::move(options)), http_(env, options_) {}

  Status ReadSettings();
  bool in_doubt() const override { return in_doubt_ || (sending_ && http_.sent()); }

 private:
  // Where one attempt goes.
  struct Route {
    client::WebUrl url;
    std::string path;  // not encoded
  };

  Result<ClientAnswer> Repeat(const ClientRequest& request, const RequestBody& body) override;
  env::Duration PauseAfterRound();
  Result<ClientAnswer> Attempt(const ClientRequest& request, const RequestBody& body);
  Result<Route> RouteOf(const std::string& path) const;
  Result<ClientAnswer> Exchange(ClientRequest request, const RequestBody& body, const Route& route,
                                const SigningCredentials& key);
  bool MaybeAdoptRegion(const ClientAnswer& answer);
  bool MaybeAdoptTime(const ClientAnswer& answer);
  bool MaybeFollow(const ClientAnswer& answer, Result<Route>* route) const;
  static bool RefusesKey(const ClientAnswer& answer);
  Status ErrorOf(const Result<ClientAnswer>& answer) const;
  env::Time Now() const { return http_.env().executor.NowExact(); }
  int64_t UnixSeconds() const { return http_.env().executor.UnixNanos() / 1'000'000'000; }

  const std::vector<std::string> variables_;
  const Options options_;
  HttpLink http_;
  std::vector<client::WebUrl> endpoints_;
  Rotation<client::WebUrl> rotation_{endpoints_};
  std::optional<KeySource> keys_;
  std::string region_;
  bool bucket_in_host_ = false;
  int64_t store_ahead_seconds_ = 0;  // of this machine's clock
  env::Duration retry_after_{0};     // as the last answer has asked
  bool sending_ = false, in_doubt_ = false;
};

Status LinkToS3::ReadSettings() {
  const std::string endpoints =
      options_.endpoints.empty()
          ? FirstVariable(variables_, {"AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"})
          : options_.endpoints;
  for (const std::string_view text : SplitList(endpoints)) {
    Result<client::WebUrl> url = ParseEndpoint(std::string(text));
    if (!url.ok()) return url.status();
    if (Status s = options_.foreign ? ProxyFor(url->server, variables_).status() : OkStatus();
        !s.ok())
      return s;
    endpoints_.push_back(*std::move(url));
  }
  if (endpoints_.empty()) {
    return Invalid(options_.foreign
                       ? "set AWS_ENDPOINT_URL, or write https://HOST/BUCKET/PREFIX"
                       : "set AWS_ENDPOINT_URL to one of the cluster's --listen-s3-urls");
  }
  Result<KeySource> keys = KeySource::Make(variables_, endpoints_.front(), options_);
  if (!keys.ok()) return keys.status();
  keys_ = *std::move(keys);

  region_ = AmazonHost::Of(endpoints_.front().server.host).value_or(AmazonHost()).region;
  if (region_.empty()) region_ = FirstVariable(variables_, {"AWS_REGION", "AWS_DEFAULT_REGION"});
  if (region_.empty()) region_ = Signer::Options().region;
  if (std::ranges::any_of(region_, [](char c) { return c <= ' ' || c > '~'; }))
    return Invalid("AWS_REGION must be one word");
  const std::string style =
      options_.foreign ? FirstVariable(variables_, {"AWS_S3_ADDRESSING_STYLE"}) : "";
  bucket_in_host_ = style == "virtual";
  if (!bucket_in_host_ && !style.empty() && style != "path" && style != "auto")
    return Invalid("AWS_S3_ADDRESSING_STYLE must be path or virtual");

  const auto has_tls = [](const client::WebUrl& url) { return url.server.tls(); };
  const bool tls =
      std::ranges::any_of(endpoints_, has_tls) || (keys_->issuer() && has_tls(*keys_->issuer()));
  const Status trusts = http_.Trust(tls ? FirstVariable(variables_, {"AWS_CA_BUNDLE"}) : "");
  return trusts.ok() ? trusts : Invalid("AWS_CA_BUNDLE is wrong: " + trusts.message());
}

Result<ClientAnswer> LinkToS3::Repeat(const ClientRequest& request, const RequestBody& body) {
  in_doubt_ = false;
  std::optional<env::Time> since;  // the first failure
  rotation_.ResetFailures();
  EndpointErrors errors;
  for (bool told = false;;) {
    Result<ClientAnswer> answer = Attempt(request, body);
    if (answer.status().code() != StatusCode::kUnavailable) return answer;
    errors.Note(rotation_.index(), answer.status());
    if (!since) since = Now();
    if (endpoints_.size() > 1) http_.Close();
    rotation_.FailOver();
    if (!rotation_.round_ended()) continue;
    const env::Time end = *since + (*options_.seen == Seen::kUp ? options_.timeout : kFirstTimeout);
    if (Now() >= end) {
      // Or else each call that cleans up would wait as long again.
      if (options_.foreign) *options_.seen = Seen::kDown;
      return errors.Sum();
    }
    if (Now() - *since >= kFirstTimeout && !std::exchange(told, true))
      options_.note(errors.Text() + "; trying for " + options_.timeout_text);
    const env::Time until = std::min(Now() + PauseAfterRound(), end);
    while (Now() < until && !options_.gives_up()) options_.run_turn(until - Now());
  }
}

// The pause doubles, and its second half is random, so that clients do not come back together.
env::Duration LinkToS3::PauseAfterRound() {
  const RetryRule& rule = options_.foreign ? kForeignRetry : kOwnRetry;
  const env::Duration pause = *rule.PauseAfter(rotation_.failures(), rotation_.size());
  if (!options_.foreign) return pause;
  const env::Duration half = pause / 2;
  const uint64_t jitter = http_.env().executor.random().Below(static_cast<uint64_t>(half.count()));
  return std::max(half, retry_after_) + env::Duration(static_cast<int64_t>(jitter));
}

// Any store may correct the request's region, and a foreign one also its address, time or key.
Result<ClientAnswer> LinkToS3::Attempt(const ClientRequest& request, const RequestBody& body) {
  retry_after_ = {};
  Result<Route> route = RouteOf(request.path);
  bool forgot_key = false;
  for (int corrections = 0; route.ok(); ++corrections) {
    const Result<SigningCredentials> key = keys_->Get(http_);
    if (!key.ok()) return key.status();
    const bool doubted = in_doubt_;
    Result<ClientAnswer> answer = Exchange(request, body, *route, *key);
    const bool may_correct = answer.ok() && answer->status >= 300 && corrections < kMostCorrections;
    if (may_correct && MaybeAdoptRegion(*answer)) {
      in_doubt_ = doubted;
      route = RouteOf(request.path);
      continue;
    }
    if (may_correct && options_.foreign) {
      if (MaybeFollow(*answer, &route) || MaybeAdoptTime(*answer)) continue;
      if (RefusesKey(*answer) && !std::exchange(forgot_key, true) && keys_->MaybeForget()) continue;
    }
    const Status error = ErrorOf(answer);
    const bool passes = error.code() == StatusCode::kUnavailable;
    if (answer.ok() && (!passes || *options_.seen == Seen::kNothing)) *options_.seen = Seen::kUp;
    if (error.ok()) return answer;
    const std::string gateway = "the gateway " + route->url.server.text;
    if (passes)
      return Status(error.code(), error.reason(), gateway + " does not serve: " + error.message());
    if (error.code() != StatusCode::kFailedPrecondition) return error;
    in_doubt_ = doubted;
    return Status(error.code(), error.reason(), gateway + " refuses: " + error.message());
  }
  return route.status();
}

Result<LinkToS3::Route> LinkToS3::RouteOf(const std::string& path) const {
  const client::WebUrl& endpoint = rotation_.current();
  if (!bucket_in_host_ || path == "/") return Route{endpoint, path};
  std::string_view key = std::string_view(path).substr(1);
  const std::string bucket(TakeUntil('/', key));
  const auto url = client::ParseWebUrl(SchemeOf(endpoint) + bucket + "." + endpoint.host);
  if (!url.ok()) return Invalid(Quoted(bucket) + " cannot be a part of a host's name");
  return Route{*url, "/" + std::string(key)};
}

Result<ClientAnswer> LinkToS3::Exchange(ClientRequest request, const RequestBody& body,
                                        const Route& route, const SigningCredentials& key) {
  const Result<std::optional<Proxy>> proxy =
      options_.foreign ? ProxyFor(route.url.server, variables_) : std::optional<Proxy>();
  if (!proxy.ok()) return proxy.status();
  request.path = route.path;
  if (!key.token.empty()) request.headers.emplace_back("x-amz-security-token", key.token);
  std::string head =
      Signer({route.url.host, key.id, key.secret, region_})
          .Head(std::move(request), body.size, body.sha256, UnixSeconds() + store_ahead_seconds_);
  sending_ = true;
  Result<ClientAnswer> answer = http_.Send(route.url, *proxy, std::move(head), body);
  in_doubt_ = in_doubt();
  sending_ = false;
  if (answer.ok()) {
    const uint64_t seconds = ParseNumber(answer->Header("retry-after").value_or("")).value_or(0);
    retry_after_ = env::seconds(std::min<uint64_t>(seconds, 60));
  }
  return answer;
}

// Amazon answers 301, 307 or 400 for a bucket in another region, depending on endpoint and age.
bool LinkToS3::MaybeAdoptRegion(const ClientAnswer& answer) {
  if (answer.status > 400) return false;
  const XmlElement error = ErrorIn(answer);
  const std::string region(
      answer.Header("x-amz-bucket-region").value_or(error.TextOf("Region").value_or("")));
  const auto in_name = [](char c) { return absl::ascii_isalnum(c) || c == '-' || c == '_'; };
  if (region.empty() || !std::ranges::all_of(region, in_name)) return false;
  bool changed = std::exchange(region_, region) != region;
  for (client::WebUrl& endpoint : endpoints_) {
    const auto amazon = AmazonHost::Of(endpoint.server.host);
    if (!amazon || amazon->region == region || !amazon->bucket.empty()) continue;
    const auto moved = client::ParseWebUrl(SchemeOf(endpoint) + amazon->InRegion(region));
    if (!moved.ok()) continue;
    endpoint = *moved;
    changed = true;
  }
  return changed;
}

bool LinkToS3::MaybeAdoptTime(const ClientAnswer& answer) {
  const std::optional<int64_t> time = ParseHttpTime(answer.Header("date").value_or(""));
  if (!time || ErrorIn(answer).TextOf("Code") != "RequestTimeTooSkewed") return false;
  const int64_t ahead = *time - UnixSeconds();
  return std::abs(ahead - std::exchange(store_ahead_seconds_, ahead)) > 60;
}

// The new address counts for this request alone. A page for logging in comes with 302 or 303.
bool LinkToS3::MaybeFollow(const ClientAnswer& answer, Result<Route>* route) const {
  if (answer.status != 301 && answer.status != 307 && answer.status != 308) return false;
  const client::WebUrl& from = (*route)->url;
  std::string location(answer.Header("location").value_or(""));
  if (location.starts_with('/')) location.insert(0, SchemeOf(from) + from.host);
  const Result<client::WebUrl> to = client::ParseWebUrl(location);
  if (!to.ok() || (from.server.tls() && !to->server.tls())) return false;
  if (std::ranges::none_of(endpoints_,
                           [&](const auto& each) { return BelongsTo(each, to->server.host); })) {
    *route = Status(StatusCode::kFailedPrecondition,
                    "the gateway " + from.server.text + " redirects to another host; give " +
                        Quoted(to->host) + " as its address, if you trust that");
    return true;
  }
  const auto path = PercentDecoded(to->path.substr(0, to->path.find('?')), UrlPart::kPath);
  if (path) *route = Route{*to, *path};
  return path.has_value();
}

bool LinkToS3::RefusesKey(const ClientAnswer& answer) {
  const std::string code(ErrorIn(answer).TextOf("Code").value_or(""));
  return code == "ExpiredToken" || code == "InvalidToken" || code == "TokenRefreshRequired" ||
         code == "InvalidAccessKeyId";
}

Reason ReasonOfCode(std::string_view code) {
  if (code == "AccessDenied") return Reason::kS3AccessDenied;
  if (code == "InvalidBucketState") return Reason::kS3InvalidBucketState;
  if (code == "NoSuchBucket") return Reason::kS3NoSuchBucket;
  return code == "NotImplemented" ? Reason::kS3NotImplemented : Reason::kNone;
}

// Unavailable if the request should be repeated.
Status LinkToS3::ErrorOf(const Result<ClientAnswer>& answer) const {
  const char* const doubt = options_.foreign
                                ? "; is this the address of an S3 store?"
                                : "; is AWS_ENDPOINT_URL one of Cairn's --listen-s3-urls?";
  if (answer.status().code() == StatusCode::kUnknown)
    return {StatusCode::kFailedPrecondition, std::string("it does not speak S3") + doubt};
  if (!answer.ok()) return answer.status();
  if (const auto judged = options_.judge ? options_.judge(*answer) : std::nullopt) return *judged;
  const int status = answer->status;
  if (status / 100 == 2) return OkStatus();
  const XmlElement error = ErrorIn(*answer);
  const std::string name(error.TextOf("Code").value_or(""));
  const bool passes = (status >= 500 && status != 501) || status == 408 || name == "RequestTimeout";
  const StatusCode code = passes ? StatusCode::kUnavailable : StatusCode::kFailedPrecondition;
  if (!error.name.empty())
    return {code, ReasonOfCode(name),
            std::string(error.TextOf("Message").value_or("")) + " (" + name + ")"};
  if (status == 407) return {code, "the proxy wants a login; write http://USER:PASSWORD@HOST:PORT"};
  return {code, "it answers with status " + std::to_string(status) + doubt};
}

}  // namespace

Result<std::unique_ptr<GatewayLink>> GatewayLink::Make(const env::Env& env,
                                                       std::span<const std::string> environment,
                                                       Options options) {
  Result<std::vector<std::string>> variables =
      options.foreign ? std::vector<std::string>(environment.begin(), environment.end())
                      : client::WithFileVariables(environment, options.endpoints);
  if (!variables.ok()) return variables.status();
  auto link = std::make_unique<LinkToS3>(env, *std::move(variables), std::move(options));
  if (Status s = link->ReadSettings(); !s.ok()) return s;
  return std::unique_ptr<GatewayLink>(std::move(link));
}

}  // namespace cairn::s3
