// Temporary access keys. The catalog stores nothing of them. The session token names a parent, an
// end and a policy, and the key's id and secret are hashes of that token with the parent's secret.
// So nobody without that secret can change a token, and a key ends with its parent.
//
// To a program that does not know session tokens, the id is that of no key.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "proto/cairn/objects.pb.h"

namespace cairn::objects {

class CatalogRecords;

inline constexpr std::string_view kTemporaryIdPrefix = "ASIA";
// Each write with the key takes its token into the log.
inline constexpr size_t kMaxSessionTokenBytes = 4096;
inline constexpr uint32_t kMaxSessionSeconds = 7 * 24 * 3600;

// Sets the id and the secret. For a user, `parent_secret` is its auth::SignOnSecret.
void DeriveTemporaryKey(std::string_view parent_secret, std::string_view token,
                        catalogpb::AccessKey* key);
// The key of a token, with the limits of its parent. False: the token is malformed, or the parent
// is gone. The caller compares the id, and judges the time.
bool FindTemporaryKey(CatalogRecords& records, std::string_view token, catalogpb::AccessKey* key);
// Answers Read.assume_role, whose caller is identified.
catalogpb::Outcome IssueTemporaryKey(CatalogRecords& records, const catalogpb::Read& read,
                                     catalogpb::ReadReply* reply);
// Whether a list of buckets shows this one to a key with this policy.
bool ShowsBucket(const catalogpb::Policy& policy, std::string_view bucket);

}  // namespace cairn::objects
