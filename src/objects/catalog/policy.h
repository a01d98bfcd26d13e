// What a bucket's policy says to one question. The state machine asks, so this is part of the format.
#pragma once

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "proto/cairn/objects.pb.h"

namespace cairn::objects {

using catalogpb::Action;
using TagList = google::protobuf::RepeatedPtrField<catalogpb::Header>;

inline bool IsChange(Action::Name action) { return action >= Action::PutObject; }
inline bool IsOnBucket(Action::Name action) {
  return action >= (IsChange(action) ? Action::CreateBucket : Action::ListBucket);
}

inline bool HasPolicy(const catalogpb::AccessKey& key) {
  return key.has_policy() || !key.own_policies().empty();
}

// Actions that only the own policies of a key are asked about. They have no Action::Name.
inline constexpr std::string_view kListAllBuckets = "listallmybuckets";
inline constexpr std::string_view kGetAttributes = "getobjectattributes";
inline constexpr std::string_view kGetVersionAttributes = "getobjectversionattributes";

// The keys of conditions on tags begin so.
inline constexpr std::string_view kExistingTag = "s3:existingobjecttag/";
inline constexpr std::string_view kRequestTag = "s3:requestobjecttag/";
// Its values are Anonymous, User and Account.
inline constexpr std::string_view kPrincipalType = "aws:principaltype";
inline constexpr std::string_view kRequestTagKeys = "s3:requestobjecttagkeys";
inline constexpr std::string_view kCannedAcl = "s3:x-amz-acl";
inline constexpr std::string_view kVersionId =
    "s3:versionid";  // its values are the catalog's numbers
inline constexpr std::string_view kLockMode = "s3:object-lock-mode";
inline constexpr std::string_view kLegalHold = "s3:object-lock-legal-hold";
inline constexpr std::string_view kRetentionDays = "s3:object-lock-remaining-retention-days";
// Entries from before format 6 lack these four. Then a Deny with them applies, and an Allow does not.
inline constexpr std::string_view kMaxKeys = "s3:max-keys";
inline constexpr std::string_view kAuthType = "s3:authtype";
inline constexpr std::string_view kSignatureAge = "s3:signatureage";
inline constexpr std::string_view kSignatureVersion = "s3:signatureversion";

struct RequestedLock {
  // Null: not known yet, so a change will be judged again.
  const catalogpb::Lock* lock = &catalogpb::Lock::default_instance();
  int64_t now = 0;
};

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
  std::optional<uint64_t> version = {};
  RequestedLock request_lock = {};
  std::span<const std::string> roles = {};  // of the key's user
  std::string_view alias = {};  // not empty: the name to match, in place of the action's
};

enum class PolicyAnswer : uint8_t { kSilent, kAllows, kDenies };

// Its work is bounded. If the patterns would take longer, it denies.
PolicyAnswer AskPolicy(const catalogpb::Policy& policy, const PolicyQuestion& question);
bool IsPublic(const catalogpb::Policy& policy);

// False if `text` has a ${...} that is not known, or not closed.
bool KnowsVariablesIn(std::string_view text);
bool MatchesPattern(std::string_view pattern, std::string_view text);

}  // namespace cairn::objects
