#include "src/services/s3/link/gateway_link.h"

#include <absl/strings/str_replace.h>

#include <algorithm>
#include <initializer_list>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/services/common/client/from_file.h"
#include "src/services/s3/protocol/xml.h"

namespace cairn::s3 {
namespace {

// A gateway that has never taken a connection is more likely a wrong address.
constexpr env::Duration kFirstPatience = env::seconds(2);
constexpr env::Duration kConnectTimeout = env::seconds(5);
constexpr env::Duration kAnswerTimeout = env::seconds(20);
constexpr env::Duration kPostTimeout = env::seconds(300);  // it may read all of the input
constexpr env::Duration kRetryPause = env::milliseconds(250);
constexpr uint64_t kMaxAnswerBytes = 64 << 20;

// The first of them that is set and not empty.
std::string AwsVariable(std::span<const std::string> environment,
                        std::initializer_list<std::string> names) {
  for (const std::string& name : names) {
    for (const std::string& entry : environment) {
      if (!entry.starts_with(name + "=")) continue;
      const std::string_view value = Trim(std::string_view(entry).substr(name.size() + 1));
      if (!value.empty()) return std::string(value);
    }
  }
  return "";
}

// `host` gets what the header Host should say.
Result<membership::Url> ParseEndpoint(std::string text, std::string* host) {
  while (text.ends_with('/')) text.pop_back();
  const size_t slashes = text.find("://");
  if (slashes == std::string::npos) {
    return Invalid("AWS_ENDPOINT_URL must begin with http:// or https://");
  }
  *host = text.substr(slashes + 3);
  if (host->find(':') == std::string::npos || host->ends_with(']')) {
    text += slashes == std::string_view("https").size() ? ":443" : ":80";
  }
  Result<membership::Url> url = membership::ParseUrl(text);
  if (!url.ok()) return Invalid("AWS_ENDPOINT_URL is wrong: " + url.status().message());
  return url;
}

class LinkToS3 final : public GatewayLink, private env::StreamHandler {
 public:
  LinkToS3(std::unique_ptr<client::Dialer> dialer, std::vector<Signer> signers, Options options);
  bool in_doubt() const override { return in_doubt_; }

 private:
  friend GatewayLink;
  Result<ClientAnswer> Repeat(const ClientRequest& request, const RequestBody& body) override;
  std::string Doubt() const;
  Status ErrorOf(const ClientAnswer& answer) const;
  Result<ClientAnswer> Exchange(ClientRequest request, const RequestBody& body);
  void OnConnected() override;
  void OnWritable() override;
  void OnData(std::string_view bytes) override;
  void OnClosed(const Status& why) override;
  env::Time Now() const { return dialer_->env().executor.NowExact(); }

  const std::unique_ptr<client::Dialer> dialer_;
  std::vector<Signer> signers_;  // one for each endpoint
  std::string session_token_;
  size_t endpoint_ = 0;
  const Options options_;
  bool answered_ = false;  // any gateway, ever
  bool in_doubt_ = false;
  std::unique_ptr<env::Stream> stream_;
  bool connected_ = false;

  // Of the present exchange.
  const RequestBody* body_ = nullptr;
  uint64_t read_ = 0;  // of the body
  std::string unsent_;
  AnswerReader reader_;
  Status failure_;
  env::Time moved_;  // when bytes last did
};

}  // namespace

std::string LinkToS3::Doubt() const {
  return options_.foreign ? "; is this the address of an S3 store?"
                          : "; is AWS_ENDPOINT_URL one of Cairn's --listen-s3-urls?";
}

// Unavailable if the request should be repeated.
Status LinkToS3::ErrorOf(const ClientAnswer& answer) const {
  if (const auto judged = options_.judge ? options_.judge(answer) : std::nullopt) return *judged;
  if (answer.status / 100 == 2) return OkStatus();
  XmlElement error;
  const bool of_s3 = !ParseXml(answer.body, "Error", &error);
  const std::string name(error.TextOf("Code").value_or(""));
  const bool passes = (answer.status >= 500 && answer.status != 501) || name == "RequestTimeout";
  const StatusCode code = passes ? StatusCode::kUnavailable : StatusCode::kFailedPrecondition;
  if (of_s3) return {code, std::string(error.TextOf("Message").value_or("")) + " (" + name + ")"};
  return {code, "it answers with status " + std::to_string(answer.status) + Doubt()};
}

Result<std::unique_ptr<GatewayLink>> GatewayLink::Make(const env::Env& env,
                                                       std::span<const std::string> environment,
                                                       Options options) {
  std::vector<std::string> variables(environment.begin(), environment.end());
  if (!options.foreign) {
    auto with_file = client::WithFileVariables(environment, options.endpoints);
    if (!with_file.ok()) return with_file.status();
    variables = *std::move(with_file);
  }
  environment = variables;
  if (options.endpoints.empty()) {
    options.endpoints = AwsVariable(environment, {"AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"});
  }
  if (SplitList(options.endpoints).empty()) {
    return Invalid(options.foreign
                       ? "set AWS_ENDPOINT_URL, or write https://HOST/BUCKET/PREFIX"
                       : "set AWS_ENDPOINT_URL to one of the cluster's --listen-s3-urls");
  }
  Signer::Options key{.access_key = AwsVariable(environment, {"AWS_ACCESS_KEY_ID"}),
                      .secret = AwsVariable(environment, {"AWS_SECRET_ACCESS_KEY"})};
  if (key.access_key.empty() || key.secret.empty()) {
    return Invalid("set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY" +
                   (options.foreign ? "" : "; `" + options.key_command + "` prints them"));
  }
  const std::string region = AwsVariable(environment, {"AWS_REGION", "AWS_DEFAULT_REGION"});
  if (!region.empty()) key.region = region;
  // The variable may be left over from another key. Only the ids of our temporary keys begin so.
  const bool has_token = options.foreign || key.access_key.starts_with("ASIA");
  const std::string token = has_token ? AwsVariable(environment, {"AWS_SESSION_TOKEN"}) : "";
  if (std::ranges::any_of(key.access_key + region + token,
                          [](char c) { return c <= ' ' || c > '~'; })) {
    return Invalid("AWS_ACCESS_KEY_ID and AWS_REGION must be one word each");
  }
  client::Options dialing;
  std::vector<Signer> signers;
  dialing.endpoints.clear();
  for (const std::string_view endpoint : SplitList(options.endpoints)) {
    Result<membership::Url> url = ParseEndpoint(std::string(endpoint), &key.host);
    if (!url.ok()) return url.status();
    if (url->tls()) dialing.ca_file = AwsVariable(environment, {"AWS_CA_BUNDLE"});
    dialing.endpoints.push_back(*std::move(url));
    signers.emplace_back(key);
  }
  Result<std::unique_ptr<client::Dialer>> dialer = client::Dialer::Create(env, std::move(dialing));
  if (!dialer.ok()) return Invalid("AWS_CA_BUNDLE is wrong: " + dialer.status().message());
  auto link =
      std::make_unique<LinkToS3>(*std::move(dialer), std::move(signers), std::move(options));
  link->session_token_ = token;
  return std::unique_ptr<GatewayLink>(std::move(link));
}

LinkToS3::LinkToS3(std::unique_ptr<client::Dialer> dialer, std::vector<Signer> signers,
                   Options options)
    : dialer_(std::move(dialer)), signers_(std::move(signers)), options_(std::move(options)) {}

Result<ClientAnswer> LinkToS3::Repeat(const ClientRequest& request, const RequestBody& body) {
  in_doubt_ = false;
  std::optional<env::Time> since;  // the first failure
  size_t failures = 0;
  for (bool told = false;;) {
    const std::string gateway = "the gateway " + dialer_->options().endpoints[endpoint_].text;
    const bool doubted = in_doubt_;
    Result<ClientAnswer> answer = Exchange(request, body);
    const Status error = answer.ok() ? ErrorOf(*answer) : answer.status();
    if (error.code() == StatusCode::kFailedPrecondition) {
      in_doubt_ = doubted;
      return Status(error.code(), gateway + " refuses: " + error.message());
    }
    if (error.ok()) return answer;
    if (error.code() != StatusCode::kUnavailable) return error;
    if (!since) since = Now();
    const std::string outage = gateway + " does not serve: " + error.message();
    if (signers_.size() > 1) stream_.reset();
    endpoint_ = (endpoint_ + 1) % signers_.size();
    if (++failures % signers_.size() != 0) continue;
    if (Now() - *since >= (answered_ ? options_.patience : kFirstPatience)) {
      return Status(error.code(), outage);
    }
    if (Now() - *since >= kFirstPatience && !std::exchange(told, true)) {
      options_.note(outage + "; trying for " + options_.patience_text);
    }
    for (const env::Time until = Now() + kRetryPause; Now() < until;)
      options_.run_turn(until - Now());
  }
}

Result<ClientAnswer> LinkToS3::Exchange(ClientRequest request, const RequestBody& body) {
  const Status interrupted(StatusCode::kCancelled, "interrupted");
  options_.run_turn({});  // the clock, and the end of an idle connection
  if (options_.gives_up()) return interrupted;
  if (!session_token_.empty()) request.headers.emplace_back("x-amz-security-token", session_token_);
  unsent_ = signers_[endpoint_].Head(request, body.size, body.sha256,
                                     dialer_->env().executor.UnixNanos() / 1'000'000'000);
  body_ = &body;
  read_ = 0;
  reader_ = AnswerReader(request.method == "HEAD");
  failure_ = OkStatus();
  moved_ = Now();
  if (stream_ == nullptr) {
    connected_ = false;
    stream_ = dialer_->DialHttp(dialer_->options().endpoints[endpoint_]);
    stream_->Start(this);
  } else {
    OnWritable();
  }
  const env::Duration timeout = request.method == "POST" ? kPostTimeout : kAnswerTimeout;
  while (failure_.ok() && !reader_.done()) {
    const env::Time until = moved_ + (connected_ ? timeout : kConnectTimeout);
    if (options_.gives_up()) {
      failure_ = interrupted;
    } else if (Now() >= until) {
      failure_ = {StatusCode::kUnavailable, "it does not answer"};
    } else {
      options_.run_turn(until - Now());
    }
  }
  body_ = nullptr;
  if (!reader_.done() || !unsent_.empty() || read_ < body.size) stream_.reset();
  if (!reader_.done()) return failure_;
  answered_ = true;
  return std::move(reader_.answer());
}

void LinkToS3::OnConnected() {
  connected_ = true;
  OnWritable();
}

void LinkToS3::OnWritable() {
  while (body_ != nullptr && failure_.ok() && !reader_.done()) {
    if (read_ < body_->size && (unsent_.empty() || read_ == 0)) {
      const Result<std::string> piece = body_->read(read_);
      failure_ = piece.status();
      if (!piece.ok()) return;
      unsent_ += *piece;
      read_ += piece->size();
    }
    if (unsent_.empty()) return;
    const std::string_view bytes = unsent_;
    unsent_.erase(0, stream_->Write({&bytes, 1}));
    moved_ = Now();
    if (!unsent_.empty()) return;
    in_doubt_ |= read_ == body_->size;
  }
}

void LinkToS3::OnData(std::string_view bytes) {
  moved_ = Now();
  if (reader_.done()) return;
  reader_.Feed(bytes);
  if (reader_.failed() || reader_.body_bytes() > kMaxAnswerBytes) {
    failure_ = {StatusCode::kFailedPrecondition, "it does not speak S3" + Doubt()};
  }
}

void LinkToS3::OnClosed(const Status& why) {
  stream_.reset();
  if (!failure_.ok()) return;
  std::string reason = why.ok() ? "it has closed the connection" : why.message();
  const bool distrusted =
      absl::StrReplaceAll({{"--trusted-ca-file", "AWS_CA_BUNDLE"}}, &reason) > 0;
  if (distrusted && options_.foreign && !dialer_->options().ca_file.empty())
    reason += "; if client.sh has set that to the cluster's own CA, unset it";
  failure_ = {StatusCode::kUnavailable, reason};
}

}  // namespace cairn::s3
