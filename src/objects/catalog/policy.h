// What a bucket's policy says to one question. The state machine asks, so this is part of the format.
#pragma once

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <optional>
#include <string_view>

#include "proto/cairn/objects.pb.h"

namespace cairn::objects {

using catalogpb::Action;
using TagList = google::protobuf::RepeatedPtrField<catalogpb::Header>;

inline bool IsChange(Action::Name action) { return action >= Action::PutObject; }
inline bool IsOnBucket(Action::Name action) {
  return action >= (IsChange(action) ? Action::CreateBucket : Action::ListBucket);
}

// The keys of conditions on tags begin so.
inline constexpr std::string_view kExistingTag = "s3:existingobjecttag/";
inline constexpr std::string_view kRequestTag = "s3:requestobjecttag/";
// Its values are Anonymous, User and Account.
inline constexpr std::string_view kPrincipalType = "aws:principaltype";

struct PolicyQuestion {
  const catalogpb::Caller& caller;
  const catalogpb::AccessKey& key;  // empty for an anonymous caller
  Action::Name action;
  std::string_view bucket;
  // An object's key, or the prefix of a list. Nothing: whether the caller may do it to any object.
  std::optional<std::string_view> scope;
  bool all_below;               // it asks for all objects that begin with `scope`
  const TagList* request_tags;  // null: not known yet, so the request will be judged again
  absl::FunctionRef<const TagList&()> existing_tags;
};

enum class PolicyAnswer : uint8_t { kSilent, kAllows, kDenies };

// Its work is bounded. If the patterns would take longer, it denies.
PolicyAnswer AskPolicy(const catalogpb::Policy& policy, const PolicyQuestion& question);
bool IsPublic(const catalogpb::Policy& policy);

bool MatchesPattern(std::string_view pattern, std::string_view text);
// As in Policy::Condition::IN_NETWORK.
bool IsInNetwork(std::string_view address, std::string_view network);

}  // namespace cairn::objects
