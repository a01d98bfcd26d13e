// The keys of the catalog's records. docs/reference/formats/records.md#catalog lists them.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace cairn::objects::catalog_keys {

inline constexpr std::string_view kState = "catalog/state";  // a system record
// System records without a value. The name of a bucket follows.
inline constexpr std::string_view kPublic = "catalog/public/";

// With an empty name, each of these is the prefix of all such keys.
std::string AccessKey(std::string_view id);
std::string AccessKeyName(std::string_view name);
std::string Bucket(std::string_view name);
std::string Object(uint64_t bucket, std::string_view key);

// The prefix of all uploads whose keys begin with `prefix`.
std::string Uploads(uint64_t bucket, std::string_view prefix);
std::string Upload(uint64_t bucket, std::string_view key, uint64_t upload);
std::string Parts(uint64_t bucket, uint64_t upload);
std::string Part(uint64_t bucket, uint64_t upload, uint32_t number);
std::string Completion(uint64_t bucket, uint64_t upload);
std::string PartChecksums(uint64_t bucket, uint64_t object);

// The prefix of all older versions and delete markers whose keys begin with `prefix`.
std::string Versions(uint64_t bucket, std::string_view prefix);
// Those of one key come newest first.
std::string Version(uint64_t bucket, std::string_view key, uint64_t id);
std::string ImportedVersion(uint64_t bucket, std::string_view key, uint64_t version);
std::string History(uint64_t bucket, std::string_view key);
std::string Producer(uint64_t bucket, std::string_view key, std::string_view producer);
std::string Setting(uint64_t bucket, int kind);
std::string EventRules(uint64_t bucket);
std::string ExpiryPass(uint64_t bucket);
std::string Policy(uint64_t bucket);
// The prefix of all of these that belong to the bucket.
std::string Contents(uint64_t bucket);

std::string Events(uint64_t queue);
std::string Event(uint64_t queue, uint64_t position);

enum class Queue : char { kNow = 'n', kLater = 'l' };
std::string DeferredWork(Queue queue, uint64_t position);

// The first key behind all that begin with `prefix`, which is one of the above.
std::string Behind(std::string prefix);

}  // namespace cairn::objects::catalog_keys
