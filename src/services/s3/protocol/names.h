// Which names buckets and objects may have.
#pragma once

#include <string_view>

#include "src/services/s3/protocol/errors.h"

namespace cairn::s3 {

MaybeError CheckBucketName(std::string_view name);  // InvalidBucketName
// KeyTooLongError; InvalidURI if it is not UTF-8; InvalidArgument if it is empty.
MaybeError CheckKey(std::string_view key);

}  // namespace cairn::s3
