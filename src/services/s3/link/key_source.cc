#include "src/services/s3/link/key_source.h"

#include <absl/strings/str_cat.h>

#include <algorithm>
#include <boost/json/parse.hpp>
#include <utility>

#include "src/base/invalid.h"
#include "src/cluster/membership/ip_address.h"
#include "src/services/s3/link/amazon_host.h"
#include "src/services/s3/link/variables.h"
#include "src/services/s3/protocol/encoding.h"
#include "src/services/s3/protocol/times.h"
#include "src/services/s3/protocol/xml.h"

namespace cairn::s3 {
namespace {

constexpr env::Duration kLeastBetweenRenewals = env::seconds(30);
constexpr int64_t kLongestKeyLifeSeconds = int64_t{36} * 3600;

// Anything else could end a header.
bool IsOneLine(std::string_view text) {
  return std::ranges::all_of(text, [](char c) { return c >= ' ' && c <= '~'; });
}
bool FitsHeaders(const SigningCredentials& key) {
  const std::string words = key.id + key.token;
  return IsOneLine(words) && words.find(' ') == std::string::npos;
}

// Where ECS and EKS have their agents. Amazon's SDKs send a token in clear text to no other machine.
bool IsContainerAgent(const std::string& host) {
  return std::ranges::any_of(
      std::initializer_list<const char*>{"169.254.170.2", "169.254.170.23", "fd00:ec2::23"},
      [address = membership::IpAddressBytes(host)](const char* agent) {
        return address == membership::IpAddressBytes(agent);
      });
}

// Such as arn:aws:iam::111122223333:role/NAME. Other stores have no such numbers for accounts.
bool IsAmazonsRole(std::string_view role) {
  const std::vector<std::string_view> parts = Split(role, ':');
  return parts.size() > 4 && parts[1].starts_with("aws") && parts[4].size() == 12 &&
         parts[4].find_first_not_of("0123456789") == std::string_view::npos;
}

void AddLeaves(const XmlElement& element, NamedValues* fields) {
  if (element.children.empty()) fields->emplace_back(element.name, Trim(element.text));
  for (const XmlElement& child : element.children) AddLeaves(child, fields);
}

// The texts of an issuer's answer by their names, from STS's XML or a container's JSON.
NamedValues FieldsOfIssuer(const ClientAnswer& answer) {
  NamedValues fields;
  for (const char* root : {"AssumeRoleWithWebIdentityResponse", "ErrorResponse", "Error"}) {
    if (XmlElement xml; !ParseXml(answer.body, root, &xml)) AddLeaves(xml, &fields);
  }
  boost::system::error_code error;
  const boost::json::value json = boost::json::parse(answer.body, error);
  if (error || !json.is_object()) return fields;
  for (const auto& pair : json.get_object()) {
    if (const boost::json::string* text = pair.value().if_string())
      fields.emplace_back(std::string(pair.key()), std::string(text->data(), text->size()));
  }
  return fields;
}

std::string FirstField(const NamedValues& fields, std::initializer_list<std::string_view> names) {
  for (const std::string_view name : names) {
    if (const auto value = FindValue(fields, name)) return std::string(*value);
  }
  return "";
}

Status ErrorOfIssuer(int status, const NamedValues& fields) {
  const std::string code = FirstField(fields, {"Code", "code"});
  const bool passes =
      status >= 500 || status == 429 || code == "Throttling" || code == "IDPCommunicationError";
  return {passes ? StatusCode::kUnavailable : StatusCode::kFailedPrecondition,
          code.empty() ? absl::StrCat("it answers with status ", status)
                       : FirstField(fields, {"Message", "message"}) + " (" + code + ")"};
}

}  // namespace

Result<KeySource> KeySource::Make(std::span<const std::string> variables,
                                  const client::WebUrl& store,
                                  const GatewayLink::Options& options) {
  KeySource source;
  SigningCredentials key{FirstVariable(variables, {"AWS_ACCESS_KEY_ID"}),
                         FirstVariable(variables, {"AWS_SECRET_ACCESS_KEY"}), ""};
  // The variable may be left over from another key. Only the ids of our temporary keys begin so.
  if (options.foreign || key.id.starts_with("ASIA"))
    key.token = FirstVariable(variables, {"AWS_SESSION_TOKEN"});
  if (!key.id.empty() && !key.secret.empty()) {
    if (!FitsHeaders(key))
      return Invalid("AWS_ACCESS_KEY_ID and AWS_SESSION_TOKEN must be one word each");
    source.key_ = std::move(key);
    return source;
  }
  if (!options.foreign) {
    return Invalid("set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY; `" + options.key_command +
                   "` prints them");
  }
  source.token_file_ = FirstVariable(variables, {"AWS_WEB_IDENTITY_TOKEN_FILE"});
  const Status status = source.token_file_.empty() ? source.UseContainer(variables)
                                                   : source.UseWebIdentity(variables, store);
  if (!status.ok()) return status;
  return source;
}

// Amazon gets the token only for a store of its own. Other stores serve STS on the port of S3.
Status KeySource::UseWebIdentity(std::span<const std::string> variables,
                                 const client::WebUrl& store) {
  const std::string role = FirstVariable(variables, {"AWS_ROLE_ARN"});
  const std::string session = FirstVariable(variables, {"AWS_ROLE_SESSION_NAME"});
  form_ = "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleSessionName=" +
          PercentEncoded(session.empty() ? "cairn" : session, UrlPart::kQuery) +
          (role.empty() ? "" : "&RoleArn=" + PercentEncoded(role, UrlPart::kQuery)) +
          "&WebIdentityToken=";
  std::string url = FirstVariable(variables, {"AWS_ENDPOINT_URL_STS"});
  if (const auto amazon = AmazonHost::Of(store.server.host); amazon && url.empty()) {
    if (role.empty()) return Invalid("AWS_WEB_IDENTITY_TOKEN_FILE needs AWS_ROLE_ARN");
    std::string region = FirstVariable(variables, {"AWS_REGION", "AWS_DEFAULT_REGION"});
    if (region.empty()) region = amazon->region.empty() ? "us-east-1" : amazon->region;
    url = "https://sts." + region + "." + amazon->domain;
  }
  // EKS sets the variables unasked, and whoever sees the token can take the role.
  if (url.empty() && !IsThisMachine(store.server.host) &&
      (!store.server.tls() || IsAmazonsRole(role))) {
    return Invalid(
        "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_ENDPOINT_URL_STS to say who may "
        "get the token in AWS_WEB_IDENTITY_TOKEN_FILE");
  }
  const Result<client::WebUrl> sts = url.empty() ? store : client::ParseWebUrl(url);
  if (!sts.ok()) return Invalid("AWS_ENDPOINT_URL_STS is wrong: " + sts.status().message());
  issuer_ = *sts;
  const Result<std::optional<Proxy>> proxy = ProxyFor(sts->server, variables);
  if (proxy.ok()) proxy_ = *proxy;
  return proxy.status();
}

// The agent is on the pod's own machine, so no proxy could reach it.
Status KeySource::UseContainer(std::span<const std::string> variables) {
  const std::string name = "AWS_CONTAINER_CREDENTIALS_FULL_URI";
  const std::string text = FirstVariable(variables, {name});
  if (text.empty()) {
    return Invalid(
        "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or in a pod "
        "AWS_WEB_IDENTITY_TOKEN_FILE or " +
        name);
  }
  const Result<client::WebUrl> url = client::ParseWebUrl(text);
  if (!url.ok()) return Invalid(name + " is wrong: " + url.status().message());
  const membership::Url& server = url->server;
  if (!server.tls() && !IsThisMachine(server.host) && !IsContainerAgent(server.host))
    return Invalid(name + " needs https://, unless it names this machine or a pod's agent");
  issuer_ = *url;
  token_file_ = FirstVariable(variables, {"AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"});
  token_ = FirstVariable(variables, {"AWS_CONTAINER_AUTHORIZATION_TOKEN"});
  return OkStatus();
}

Result<SigningCredentials> KeySource::Get(HttpLink& http) {
  const env::Executor& clock = http.env().executor;
  if (!issuer_ || (key_ && clock.BootTime() < renew_at_)) return *key_;
  const Status renewed = Renew(http);
  renew_at_ = std::max(renew_at_, clock.BootTime() + kLeastBetweenRenewals);
  if (key_) return *key_;
  const bool is_garbage = renewed.code() == StatusCode::kUnknown;
  return Status(is_garbage ? StatusCode::kFailedPrecondition : renewed.code(),
                "cannot get a key from " + issuer_->server.text + ": " + renewed.message());
}

bool KeySource::MaybeForget() {
  if (issuer_) key_.reset();
  return issuer_.has_value();
}

// It reads the file each time, because Kubernetes replaces the token.
Result<ClientAnswer> KeySource::Ask(HttpLink& http) const {
  const Result<std::string> file =
      token_file_.empty() ? token_ : env::ReadWholeFile(http.env().files, token_file_);
  if (!file.ok()) return Status(StatusCode::kFailedPrecondition, file.status().message());
  const std::string token(Trim(*file));
  if (!IsOneLine(token))
    return Status(StatusCode::kFailedPrecondition, "the token must be one line of ASCII");
  std::string request = absl::StrCat(form_.empty() ? "GET " : "POST ", issuer_->path,
                                     " HTTP/1.1\r\nhost: ", issuer_->host, "\r\n");
  if (form_.empty()) {
    if (!token.empty()) request += "authorization: " + token + "\r\n";
    return http.Send(*issuer_, proxy_, request + "\r\n");
  }
  const std::string form = form_ + PercentEncoded(token, UrlPart::kQuery);
  absl::StrAppend(&request, "content-type: application/x-www-form-urlencoded\r\ncontent-length: ",
                  form.size(), "\r\n\r\n");
  const auto read = [&form](uint64_t offset) -> Result<std::string> { return form.substr(offset); };
  return http.Send(*issuer_, proxy_, request, {form.size(), {}, read});
}

Status KeySource::Renew(HttpLink& http) {
  const Result<ClientAnswer> answer = Ask(http);
  if (!answer.ok()) return answer.status();
  const NamedValues fields = FieldsOfIssuer(*answer);
  if (answer->status != 200) return ErrorOfIssuer(answer->status, fields);
  SigningCredentials key{FirstField(fields, {"AccessKeyId"}),
                         FirstField(fields, {"SecretAccessKey"}),
                         FirstField(fields, {"SessionToken", "Token"})};
  if (key.id.empty() || key.secret.empty() || !FitsHeaders(key))
    return {StatusCode::kFailedPrecondition, "its answer has no key"};
  key_ = std::move(key);
  // The issuer's clock is the one that counts.
  const env::Executor& clock = http.env().executor;
  const int64_t now = ParseHttpTime(answer->Header("date").value_or(""))
                          .value_or(clock.UnixNanos() / 1'000'000'000);
  const int64_t end = ParseXmlMillis(FirstField(fields, {"Expiration"})).value_or(INT64_MAX) / 1000;
  const int64_t life = std::clamp<int64_t>(end - now, 0, kLongestKeyLifeSeconds);
  renew_at_ = clock.BootTime() + env::seconds(life / 2);
  return OkStatus();
}

}  // namespace cairn::s3
