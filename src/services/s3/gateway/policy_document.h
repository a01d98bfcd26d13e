// Reads the JSON of a bucket's policy.
#pragma once

#include <array>
#include <string_view>

#include "proto/cairn/objects.pb.h"
#include "src/services/s3/protocol/errors.h"

namespace cairn::s3 {

// A condition may name each of these after "s3:".
inline constexpr auto kHeadersOfConditions =
    std::to_array<std::string_view>({"x-amz-acl", "x-amz-copy-source", "x-amz-metadata-directive",
                                     "x-amz-server-side-encryption", "x-amz-storage-class"});

// It refuses whatever it does not understand, because an ignored element could open the bucket.
// The catalog stores the result, so a stricter reader does not affect the policies that it has.
MaybeError ParseBucketPolicy(std::string_view text, std::string_view bucket,
                             catalogpb::Policy* policy);
// The policy of a temporary key has no Principal, and may name any bucket.
MaybeError ParseSessionPolicy(std::string_view text, catalogpb::Policy* policy);
// The same for AccessKey::own_policies, which know some further actions.
MaybeError ParseKeyPolicy(std::string_view text, catalogpb::Policy* policy);

}  // namespace cairn::s3
