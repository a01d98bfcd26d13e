// A bucket's public access block and ownership controls. The store enforces both.
#include <algorithm>
#include <array>
#include <string>
#include <utility>

#include "src/base/text.h"
#include "src/services/s3/gateway/document.h"
#include "src/services/s3/gateway/operations.h"

namespace cairn::s3 {
namespace {

using catalogpb::AccessBlock;
using catalogpb::Ownership;

constexpr std::string_view kAccessBlockRoot = "PublicAccessBlockConfiguration";

struct BlockSwitch {
  std::string_view name;
  bool (AccessBlock::*get)() const;
  void (AccessBlock::*set)(bool);
};

constexpr auto kBlockSwitches = std::to_array<BlockSwitch>({
    {"BlockPublicAcls", &AccessBlock::block_acls, &AccessBlock::set_block_acls},
    {"IgnorePublicAcls", &AccessBlock::ignore_acls, &AccessBlock::set_ignore_acls},
    {"BlockPublicPolicy", &AccessBlock::block_policy, &AccessBlock::set_block_policy},
    {"RestrictPublicBuckets", &AccessBlock::restrict_policy, &AccessBlock::set_restrict_policy},
});

MaybeError ReadAccessBlock(const XmlElement& root, AccessBlock* block) {
  for (const XmlElement& element : root.children) {
    const auto known = std::ranges::find(kBlockSwitches, element.name, &BlockSwitch::name);
    if (known == kBlockSwitches.end() || root.Child(element.name) != &element)
      return Error{ErrorCode::kMalformedXML, root.name + " cannot have this " + element.name};
    const std::string_view text = Trim(element.text);
    const bool on = text == "true" || text == "TRUE";
    if (!on && text != "false" && text != "FALSE")
      return Error{ErrorCode::kMalformedXML, element.name + " must be true or false"};
    (block->*known->set)(on);
  }
  return std::nullopt;
}

MaybeError ReadOwnership(const XmlElement& root, Ownership::Rule* rule) {
  const XmlElement* written = root.children.size() == 1 ? root.Child("Rule") : nullptr;
  if (written != nullptr &&
      Ownership::Rule_Parse(std::string(Trim(written->TextOf("ObjectOwnership").value_or(""))),
                            rule) &&
      *rule != Ownership::Unset)
    return std::nullopt;
  return Error{ErrorCode::kMalformedXML,
               "there must be one Rule, with the ObjectOwnership BucketOwnerEnforced, "
               "BucketOwnerPreferred or ObjectWriter"};
}

}  // namespace

env::Routine<> GetAccessBlock(Call& call) {
  const catalogpb::ReadReply reply = co_await ReadBucket(call);
  const catalogpb::Bucket& bucket = reply.buckets(0);
  if (!bucket.has_access_block())
    co_return call.Fail(ErrorCode::kNoSuchPublicAccessBlockConfiguration,
                        "the bucket has no public access block");
  XmlWriter xml(kAccessBlockRoot);
  for (const BlockSwitch& each : kBlockSwitches)
    xml.Bool(each.name, (bucket.access_block().*each.get)());
  call.ReplyXml(xml);
}

env::Routine<> ChangeAccessBlock(Call& call) {
  const bool puts = call.operation() == OperationNamed("PutPublicAccessBlock");
  catalogpb::Write write = call.NewWrite();
  const auto parse = [&write](const XmlElement& root) {
    return ReadAccessBlock(root, write.mutable_set_access_block());
  };
  if (puts) {
    co_await ReadXml(call, kAccessBlockRoot, parse);
  } else {
    write.set_remove_access_block(true);
  }
  co_await call.Write(std::move(write));
  call.Reply(puts ? 200 : 204);
}

env::Routine<> GetOwnership(Call& call) {
  catalogpb::Read as_lister = call.NewRead();
  as_lister.set_get_bucket(true);
  as_lister.set_action(catalogpb::Action::ListBucket);
  catalogpb::ReadReply reply = co_await call.TryRead(std::move(as_lister));
  // The permission to list is enough to learn that there are none.
  if (reply.outcome() != catalogpb::OK || reply.buckets(0).ownership() != Ownership::Unset)
    reply = co_await ReadBucket(call);
  const Ownership::Rule rule = reply.buckets(0).ownership();
  if (rule == Ownership::Unset)
    co_return call.Fail(ErrorCode::kOwnershipControlsNotFoundError,
                        "the bucket has no ownership controls");
  XmlWriter xml("OwnershipControls");
  call.ReplyXml(xml.Open("Rule").Text("ObjectOwnership", Ownership::Rule_Name(rule)));
}

env::Routine<> ChangeOwnership(Call& call) {
  const bool puts = call.operation() == OperationNamed("PutBucketOwnershipControls");
  Ownership::Rule rule = Ownership::Unset;
  const auto parse = [&rule](const XmlElement& root) { return ReadOwnership(root, &rule); };
  if (puts) co_await ReadXml(call, "OwnershipControls", parse);
  catalogpb::Write write = call.NewWrite();
  write.set_set_ownership(rule);
  co_await call.Write(std::move(write));
  call.Reply(puts ? 200 : 204);
}

}  // namespace cairn::s3
