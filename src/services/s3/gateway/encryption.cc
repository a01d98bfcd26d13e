#include "src/services/s3/gateway/encryption.h"

#include <utility>

#include "src/objects/client/session.h"
#include "src/services/s3/gateway/document.h"

namespace cairn::s3 {
namespace {

constexpr std::string_view kEncryptionRoot = "ServerSideEncryptionConfiguration";
constexpr std::string_view kEncryptionDefault = "ApplyServerSideEncryptionByDefault";

MaybeError ReadEncryptionRule(const XmlElement& root) {
  const XmlElement* rule = root.children.size() == 1 ? root.Child("Rule") : nullptr;
  const XmlElement* chosen = rule != nullptr ? rule->Child(kEncryptionDefault) : nullptr;
  const std::string_view method =
      chosen != nullptr ? chosen->TextOf("SSEAlgorithm").value_or("") : "";
  if (method != "AES256") {
    return Error{
        method.starts_with("aws:kms") ? ErrorCode::kNotImplemented : ErrorCode::kMalformedXML,
        "the document needs one Rule, with the SSEAlgorithm AES256"};
  }
  if (chosen->TextOf("KMSMasterKeyID").value_or("").empty()) return std::nullopt;
  return Error{ErrorCode::kInvalidArgument, "AES256 takes no KMSMasterKeyID"};
}

}  // namespace

MaybeError CheckEncryption(const Request& request, Operation operation, objects::Session& session) {
  const bool asks = operation == OperationNamed("PutBucketEncryption") ||
                    !request.Header(kEncryptionHeader).value_or("").empty();
  if (!asks || session.keyring() != nullptr) return std::nullopt;
  if (!session.is_plain())
    return Error{ErrorCode::kServiceUnavailable, "the gateway is starting; try again"};
  return Error{ErrorCode::kNotImplemented,
               "this cluster does not encrypt objects; its members need --master-key-file"};
}

void AddEncryptionField(const catalogpb::Object& object, http::AnswerFields& fields) {
  if (object.encrypted()) fields.Add(kEncryptionHeader, "AES256");
}

env::Routine<> GetBucketEncryption(Call& call) {
  catalogpb::Read read = call.NewRead();
  read.set_get_setting(catalogpb::Setting::ENCRYPTION);
  const catalogpb::ReadReply reply = co_await call.Read(std::move(read));
  if (!reply.setting().encrypted()) {
    co_return call.Fail(ErrorCode::kServerSideEncryptionConfigurationNotFoundError,
                        "the bucket has no default for encryption");
  }
  XmlWriter xml(kEncryptionRoot);
  call.ReplyXml(xml.Open("Rule").Open(kEncryptionDefault).Text("SSEAlgorithm", "AES256"));
}

env::Routine<> PutBucketEncryption(Call& call) {
  const auto parse = [](const XmlElement& root) { return ReadEncryptionRule(root); };
  co_await ReadXml(call, kEncryptionRoot, parse);
  catalogpb::Write write = call.NewWrite();
  write.mutable_set_setting()->set_kind(catalogpb::Setting::ENCRYPTION);
  write.mutable_set_setting()->set_encrypted(true);
  co_await call.Write(std::move(write));
  call.Reply(200);
}

}  // namespace cairn::s3
