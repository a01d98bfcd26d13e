// The target s3_policy reads a bucket's policy, a zero byte, and the key of an object.
#include "src/objects/catalog/policy.h"

#include "fuzz/target.h"
#include "src/base/check.h"
#include "src/services/s3/gateway/policy_document.h"
#include "src/services/s3/protocol/encoding.h"

namespace cairn::s3::testing::policy_target {

void ReadPolicy(std::string_view input) {
  catalogpb::Policy policy;
  if (ParseBucketPolicy(TakeUntil('\0', input), "box", &policy)) return;
  const objects::TagList tags;
  const auto existing = [&tags]() -> const objects::TagList& { return tags; };
  for (const bool all_below : {false, true}) {
    const auto answer = objects::AskPolicy(
        policy, {catalogpb::Caller::default_instance(), catalogpb::AccessKey::default_instance(),
                 catalogpb::Action::GetObject, "box", input, all_below, &tags, existing});
    CHECK(answer != objects::PolicyAnswer::kAllows || objects::IsPublic(policy),
          "the status names every bucket that a stranger can read");
  }
}

std::vector<std::string> PolicySeeds() {
  const std::string policy = R"({"Version": "2012-10-17", "Statement": [{"Effect": "Allow",
      "Principal": {"AWS": ["*", "arn:aws:iam:::user/a"]}, "Action": "s3:Get*",
      "Resource": "arn:aws:s3:::box/?/*", "Condition": {"Null": {"s3:ExistingObjectTag/a": true},
      "NotIpAddress": {"aws:SourceIp": ["10.0.0.0/9", "::1"]}}}]})";
  return {policy + '\0' + "a/b"};
}

const bool kAdded = fuzz::AddTarget("s3_policy", {ReadPolicy, PolicySeeds});

}  // namespace cairn::s3::testing::policy_target
