#include "src/services/s3/gateway/sts.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "src/base/quoted.h"
#include "src/objects/catalog/temporary_keys.h"
#include "src/services/s3/gateway/policy_document.h"
#include "src/services/s3/protocol/encoding.h"
#include "src/services/s3/protocol/limits.h"
#include "src/services/s3/protocol/times.h"
#include "src/store/auth/login/base64.h"

namespace cairn::s3 {
namespace {

constexpr std::string_view kStsNamespace = R"(xmlns="https://sts.amazonaws.com/doc/2011-06-15/")";
constexpr uint64_t kLeastSessionSeconds = 900;

std::string_view NameInSts(ErrorCode code) {
  switch (code) {
    case ErrorCode::kExpiredToken:
      return "ExpiredTokenException";
    case ErrorCode::kInvalidAccessKeyId:
      return "InvalidClientTokenId";
    case ErrorCode::kInvalidArgument:
      return "ValidationError";
    case ErrorCode::kMalformedPolicy:
      return "MalformedPolicyDocument";
    default:
      return NameOf(code);
  }
}

ErrorCode CodeOfSignOn(StatusCode code) {
  switch (code) {
    case StatusCode::kUnauthenticated:
      return ErrorCode::kInvalidIdentityToken;
    case StatusCode::kOutOfRange:
      return ErrorCode::kExpiredToken;
    case StatusCode::kPermissionDenied:
    case StatusCode::kFailedPrecondition:
      return ErrorCode::kAccessDenied;
    default:
      return ErrorCode::kServiceUnavailable;
  }
}

MaybeError ReadSessionTerms(const NamedValues& parameters, catalogpb::AssumeRole* asked) {
  const uint64_t seconds =
      ParseNumber(FindValue(parameters, "DurationSeconds").value_or("3600")).value_or(0);
  if (seconds < kLeastSessionSeconds)
    return Error{ErrorCode::kInvalidArgument, "DurationSeconds must be at least 900"};
  asked->set_seconds(
      static_cast<uint32_t>(std::min<uint64_t>(seconds, objects::kMaxSessionSeconds)));
  for (const auto& [name, value] : parameters) {
    if (!name.starts_with("Policy") || value.empty()) continue;
    // The key would be wider than its client believes.
    if (name != "Policy" || asked->has_policy())
      return Error{ErrorCode::kInvalidArgument, "there are no managed policies; send one Policy"};
    if (auto error = ParseSessionPolicy(value, asked->mutable_policy())) return error;
  }
  return std::nullopt;
}

class StsRequest final : public Progress {
 public:
  explicit StsRequest(Call& call) : call_(call), parameters_(call.request().query) {}

  void OnUpload(std::string_view piece, bool last) override {
    if (body_.size() + piece.size() > kMaxFormBytes)
      return call_.Fail(ErrorCode::kInvalidArgument, "the request has more than 32 KiB");
    body_ += piece;
    if (!last) return;
    if (auto error = ParseQuery(body_, &parameters_)) return call_.Fail(*error);
    action_ = Parameter("Action");
    if (action_ != "AssumeRole" && !by_token()) {
      return call_.Fail(ErrorCode::kInvalidAction,
                        "the action " + Quoted(action_) +
                            " is not served; use AssumeRole or AssumeRoleWithWebIdentity");
    }
    call_.AuditAs(action_);
    by_token() ? Ask() : call_.AcceptSts(body_, [this] { Ask(); });
  }

 private:
  bool by_token() const { return action_ == "AssumeRoleWithWebIdentity"; }
  std::string Parameter(std::string_view name) const {
    return std::string(FindValue(parameters_, name).value_or(""));
  }

  void Ask() {
    catalogpb::Read read = call_.NewRead();
    catalogpb::AssumeRole& asked = *read.mutable_assume_role();
    if (auto error = ReadSessionTerms(parameters_, &asked)) return call_.Fail(*error);
    asked.set_nonce(call_.context().executor.random().Next());
    if (by_token()) asked.set_web_token(Parameter("WebIdentityToken"));
    if (by_token() && asked.web_token().empty())
      return call_.Fail(ErrorCode::kInvalidArgument, "WebIdentityToken is missing");
    call_.TryRead(std::move(read), [this](const catalogpb::ReadReply& reply) {
      reply.outcome() == catalogpb::OK ? Answer(reply) : Refuse(reply);
    });
  }

  void Refuse(const catalogpb::ReadReply& reply) {
    if (reply.sign_on_code() != 0)
      return call_.Fail(CodeOfSignOn(static_cast<StatusCode>(reply.sign_on_code())),
                        reply.sign_on_error());
    switch (reply.outcome()) {
      case catalogpb::ACCESS_DENIED:
        return call_.Fail(
            ErrorCode::kAccessDenied,
            "a temporary key gets no other; ask with its parent, or with a web token");
      case catalogpb::MALFORMED:
        return call_.Fail(ErrorCode::kMalformedPolicy,
                          "the policy does not fit into a session token of 4 KiB; shorten it");
      case catalogpb::NO_SUCH_USER:
        return call_.Fail(ErrorCode::kServiceUnavailable,
                          "the store \"files\" does not know the new user yet; try again");
      default:
        return call_.Fail(reply.outcome());
    }
  }

  void Answer(const catalogpb::ReadReply& reply) {
    const catalogpb::AccessKey& key = reply.access_keys(0);
    const std::string root = action_ + "Response", result = action_ + "Result";
    const std::string session = Parameter("RoleSessionName");
    const std::string& owner = key.user().empty() ? key.name() : key.user();
    XmlWriter xml(root, kStsNamespace);
    xml.Open(result).Open("Credentials");
    xml.Text("AccessKeyId", key.id()).Text("SecretAccessKey", key.secret());
    xml.Text("SessionToken", auth::ToBase64(reply.session_token()));
    // STS writes whole seconds, and some clients read nothing else.
    const std::string end = XmlTime(key.until());
    xml.Text("Expiration", end.substr(0, end.find('.')) + 'Z').Close();
    xml.Open("AssumedRoleUser").Text("AssumedRoleId", key.id() + ':' + session);
    xml.Text("Arn", "arn:aws:sts::" + key.account() + ":assumed-role/" + owner + '/' + session);
    call_.AuditIssued(key);
    call_.ReplyXml(xml);
  }

  Call& call_;
  NamedValues parameters_;
  std::string body_, action_;
};

}  // namespace

void ServeSts(Call& call) {
  call.Keep<StsRequest>();
  call.exchange().ReadBody();
}

std::string StsErrorDocument(const Error& error, std::string_view request_id) {
  XmlWriter xml("ErrorResponse", kStsNamespace);
  xml.Open("Error").Text("Type", HttpStatusOf(error.code) < 500 ? "Sender" : "Receiver");
  xml.Text("Code", NameInSts(error.code)).Text("Message", error.message).Close();
  return xml.Text("RequestId", request_id).Finish();
}

MaybeError ReadSessionToken(const Request& request, const Credentials& credentials,
                            catalogpb::Caller* caller) {
  const std::string_view text = request.Header("x-amz-security-token").value_or("");
  if (text.empty()) return std::nullopt;
  if (!credentials.access_key.starts_with(objects::kTemporaryIdPrefix)) {
    // Forms of ordinary keys have always been free to carry this field.
    using enum Credentials::Form;
    if (credentials.form == kPolicy || credentials.form == kPolicyV2) return std::nullopt;
    return Error{ErrorCode::kExpiredToken, "this key is not temporary; unset AWS_SESSION_TOKEN"};
  }
  std::optional<std::string> token = auth::FromBase64(text);
  if (!token || token->size() > objects::kMaxSessionTokenBytes) return TemporaryKeyHasEnded();
  caller->set_session_token(*std::move(token));
  return std::nullopt;
}

Error TemporaryKeyHasEnded() {
  return {ErrorCode::kExpiredToken,
          "the temporary key has ended, or the session token is not its own; get a new key"};
}

}  // namespace cairn::s3
