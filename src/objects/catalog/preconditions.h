// Preconditions: decides one request by rights, conditions, offsets and quotas. It changes nothing.
// Writes and the reads that check a write beforehand use the same code.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "proto/cairn/objects.pb.h"
#include "src/objects/catalog/events.h"
#include "src/objects/catalog/policy.h"
#include "src/objects/catalog/records.h"

namespace cairn::objects {

// A key or a prefix: all that begins with it. Nothing: any part of the bucket will do.
using GrantScope = std::optional<std::string_view>;

// The users of the cluster, if it is closed.
const auth::Directory* ClusterUsers(const CatalogRecords& records);
// Whether a list of buckets shows it to the key. The operator's key is empty.
bool IsListedFor(const catalogpb::Caller& caller, const catalogpb::AccessKey& key,
                 const auth::Directory* directory, const catalogpb::Bucket& bucket);
Action::Name ActionOfSetting(catalogpb::Setting::Kind kind, bool changes);

// The field `version` of a message, which may be missing.
template <class Message>
std::optional<uint64_t> VersionIn(const Message& message) {
  return message.has_version() ? std::optional(message.version()) : std::nullopt;
}

class Preconditions {
 public:
  // Both outlive it.
  Preconditions(CatalogRecords& records, const catalogpb::Caller& caller)
      : records_(records), caller_(caller) {}

  // Sets `access_key`.
  catalogpb::Outcome Identify();
  // After Identify.
  bool MayUseJobs() const;
  bool MayReadAllBuckets() const;  // of its account
                                   // Identifies the caller, sets `bucket`, and asks May.
  catalogpb::Outcome Enter(std::string_view bucket_name, GrantScope scope, Action::Name action,
                           std::optional<uint64_t> version = {});
  // After Enter, for a further action. With a `version`, GetObject means GetObjectVersion, and so on.
  bool May(Action::Name action, GrantScope scope, std::optional<uint64_t> version = {});
  // After Identify. May includes this. `alias` is as in PolicyQuestion.
  bool OwnPoliciesAllow(Action::Name action, std::string_view bucket_name, GrantScope scope,
                        std::optional<uint64_t> version = {}, std::string_view alias = {});
  // As Enter, to put any objects that begin with `prefix`.
  catalogpb::Outcome EnterBelow(std::string_view bucket_name, std::string_view prefix);
  // After Enter. These set `object` and `upload`.
  bool FindObject(std::string_view key);
  // Also an older version or a delete marker. Without a `version`, the same as FindObject.
  bool FindVersion(std::string_view key, std::optional<uint64_t> version);
  bool FindMarker(std::string_view key);  // the latest, for a key that has no object
  bool FindUpload(std::string_view key, uint64_t id);

  // Each of these begins with Enter. `size` is that of the body.
  // `bucket` has the id 0 if it must still be made.
  catalogpb::Outcome CreateBucket(std::string_view name);
  catalogpb::Outcome CreateBucketFor(const std::string& account,
                                     std::string_view name);  // as the operator
  catalogpb::Outcome Put(const catalogpb::Write& write, uint64_t size);
  catalogpb::Outcome PutPart(const catalogpb::Write& write, uint64_t size);
  // After Enter: whether the bucket takes the tags, the lock and the origin of a new version.
  catalogpb::Outcome NewVersion(const catalogpb::Write& write, std::string_view key);
  // After Enter and FindObject.
  catalogpb::Outcome Replace(const catalogpb::Conditions& conditions,
                             std::optional<uint64_t> append_at) const;

  // ACCESS_DENIED for a caller from before format 6, as in a stored log or job.
  catalogpb::Outcome Refusal(catalogpb::Outcome outcome) const;
  // After Enter.
  BucketEvents events() const { return {records_, bucket, caller_}; }

  // For policies. Set it before Enter. Null: they are not known yet.
  const TagList* request_tags = &catalogpb::SetTags::default_instance().tags();
  RequestedLock request_lock;
  bool predates_format6 = false;  // see old_formats.h

  catalogpb::AccessKey access_key;
  catalogpb::Bucket bucket;
  bool exists = false;  // the object
  std::string object_key;
  catalogpb::ObjectRecord object;
  catalogpb::Upload upload;
  catalogpb::Part part;  // that PutPart replaces
  catalogpb::Producer producer;
  // Put: the record is in the object already. It points into `producer`.
  const catalogpb::Producer::Appended* repeated = nullptr;

 private:
  bool HasOwnRight(Action::Name action, std::string_view bucket_name, GrantScope scope) const;
  bool FindKey();
  // Whether all policies of the key allow this.
  bool KeyAllows(Action::Name action, std::string_view bucket_name, GrantScope scope,
                 std::optional<uint64_t> version = {});
  PolicyAnswer Ask(const catalogpb::Policy& policy, Action::Name action,
                   std::string_view bucket_name, GrantScope scope, std::optional<uint64_t> version,
                   std::string_view alias = {});
  bool IsImporting() const;
  PolicyAnswer Ask(Action::Name action, GrantScope scope, std::optional<uint64_t> version);
  // For a request that has the effect of `action` under another name. It needs no Allow for that.
  bool IsDenied(Action::Name action, GrantScope scope);
  catalogpb::Outcome JudgeAcl(Action::Name action) const;
  catalogpb::Outcome Sequence(const catalogpb::Write& write);
  catalogpb::Outcome Quota(uint64_t added, uint64_t freed) const;

  CatalogRecords& records_;
  const catalogpb::Caller& caller_;
  bool all_below_ = false;
  catalogpb::Policy policy_;
  uint64_t policy_bucket_ = 0;
};

}  // namespace cairn::objects
