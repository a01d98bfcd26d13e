// Preconditions: decides one request by rights, conditions, offsets and quotas. It changes nothing.
// Writes and the reads that check a write beforehand use the same code.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "proto/cairn/objects.pb.h"
#include "src/objects/catalog/records.h"

namespace cairn::objects {

// A key or a prefix: all that begins with it. Nothing: any part of the bucket will do.
using GrantScope = std::optional<std::string_view>;

// It does not look at the bucket's owner, nor at `read_only`.
bool IsGranted(const catalogpb::AccessKey& key, std::string_view bucket, GrantScope scope);

// The field `version` of a message, which may be missing.
template <class Message>
std::optional<uint64_t> VersionIn(const Message& message) {
  return message.has_version() ? std::optional(message.version()) : std::nullopt;
}

class Preconditions {
 public:
  enum class Use : uint8_t { kRead, kWrite };

  // Both outlive it.
  Preconditions(CatalogRecords& records, const catalogpb::Caller& caller)
      : records_(records), caller_(caller) {}

  // Sets `access_key`.
  catalogpb::Outcome Identify();
  // Identifies the caller, and sets `bucket`.
  catalogpb::Outcome Enter(std::string_view bucket_name, GrantScope scope, Use use);
  // After Enter. These set `object` and `upload`.
  bool FindObject(std::string_view key);
  // Also an older version or a delete marker. Without a `version`, the same as FindObject.
  bool FindVersion(std::string_view key, std::optional<uint64_t> version);
  bool FindMarker(std::string_view key);  // the latest, for a key that has no object
  bool FindUpload(std::string_view key, uint64_t id);

  // Each of these begins with Enter. `size` is that of the body.
  // `bucket` has the id 0 if it must still be made.
  catalogpb::Outcome CreateBucket(std::string_view name);
  catalogpb::Outcome Put(const catalogpb::Write& write, uint64_t size);
  catalogpb::Outcome PutPart(const catalogpb::Write& write, uint64_t size);
  // After Enter and FindObject.
  catalogpb::Outcome Replace(const catalogpb::Conditions& conditions,
                             std::optional<uint64_t> append_at) const;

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
  catalogpb::Outcome Sequence(const catalogpb::Write& write);
  catalogpb::Outcome Quota(uint64_t added, uint64_t freed) const;

  CatalogRecords& records_;
  const catalogpb::Caller& caller_;
};

}  // namespace cairn::objects
