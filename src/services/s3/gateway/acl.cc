// The ACLs of buckets and objects. There is only one, "private": the owner has full control.
// "public-read" is taken where the bucket's policy makes it true, and is not stored.
#include <utility>

#include "src/objects/catalog/policy.h"
#include "src/services/s3/gateway/document.h"
#include "src/services/s3/gateway/operations.h"
#include "src/services/s3/gateway/records.h"
#include "src/services/s3/gateway/rights.h"

namespace cairn::s3 {
namespace {

constexpr std::string_view kAllUsers = "http://acs.amazonaws.com/groups/global/AllUsers";

bool IsServedAcl(const XmlElement& policy, std::string_view account, bool* publishes) {
  const XmlElement* owner = policy.Child("Owner");
  if (owner != nullptr && owner->TextOf("ID").value_or(account) != account) return false;
  const XmlElement* grants = policy.Child("AccessControlList");
  if (grants == nullptr || grants->children.empty()) return false;
  for (const XmlElement& grant : grants->children) {
    const XmlElement* grantee = grant.Child("Grantee");
    if (grantee != nullptr && grantee->TextOf("URI") == kAllUsers &&
        grant.TextOf("Permission") == "READ") {
      *publishes = true;
      continue;
    }
    if (grantee == nullptr || grantee->TextOf("ID") != account) return false;
    if (grant.TextOf("Permission") != "FULL_CONTROL") return false;
  }
  return true;
}

MaybeError CheckPolicy(std::string_view document, std::string_view account, bool* publishes) {
  XmlElement policy;
  if (auto error = ParseXml(document, "AccessControlPolicy", &policy)) {
    if (error->code == ErrorCode::kMalformedXML) error->code = ErrorCode::kMalformedACLError;
    return error;
  }
  if (IsServedAcl(policy, account, publishes)) return std::nullopt;
  return Error{ErrorCode::kAccessControlListNotSupported,
               "the only ACL is \"private\"; grant permissions with a bucket policy instead"};
}

}  // namespace

env::Routine<> GetAcl(Call& call) {
  const auto find = call.operation() == OperationNamed("GetObjectAcl") ? ReadHead : ReadBucket;
  const catalogpb::ReadReply reply = co_await find(call);
  XmlWriter xml("AccessControlPolicy");
  AddAccount("Owner", reply.account(), xml);
  xml.Open("AccessControlList").Open("Grant");
  xml.Open("Grantee",
           R"(xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="CanonicalUser")");
  xml.Text("ID", reply.account()).Text("DisplayName", reply.account()).Close();
  xml.Text("Permission", "FULL_CONTROL");
  call.ReplyXml(xml);
}

// It changes nothing, but the caller needs the right to change the bucket or the object.
env::Routine<> PutAcl(Call& call) {
  std::string document;
  const auto keep = [&document](std::string_view body) {
    document = body;
    return MaybeError();
  };
  co_await ReadDocument(call, keep);
  const auto find = call.operation() == OperationNamed("PutObjectAcl") ? ReadHead : ReadBucket;
  const catalogpb::ReadReply reply = co_await find(call);
  bool publishes = false;
  // Dispatch has refused any other value of the header.
  if (!document.empty() || !call.request().Header("x-amz-acl")) {
    if (auto error = CheckPolicy(document, reply.account(), &publishes))
      co_return call.Fail(*error);
  }
  if (!publishes) co_return call.Reply(200);
  // Policies and the public access block must see the grant as they would see the header.
  catalogpb::Read question = QuestionOf(call);
  auto& facts = *question.mutable_caller()->mutable_facts();
  catalogpb::Header& fact = *facts.Add();
  fact.set_name(std::string(objects::kCannedAcl));
  fact.set_value("public-read");
  facts.SwapElements(0, facts.size() - 1);  // the first of a name counts
  co_await call.Read(std::move(question));
  IfPublic(call, [&call] { call.Reply(200); });
}

}  // namespace cairn::s3
