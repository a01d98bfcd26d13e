#include "src/services/s3/protocol/names.h"

#include <algorithm>

#include "src/base/text.h"
#include "src/services/s3/protocol/limits.h"

namespace cairn::s3 {
namespace {

// Empty if nothing is.
std::string_view WhatIsWrongWithBucket(std::string_view name) {
  constexpr size_t kNone = std::string_view::npos;
  if (name.size() < kMinBucketNameBytes || name.size() > kMaxBucketNameBytes) {
    return "must have 3 to 63 characters";
  }
  if (name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789.-") != kNone) {
    return "may have only a-z, 0-9, '.' and '-'";
  }
  if (name.find_first_not_of(".-") != 0 || name.find_last_not_of(".-") != name.size() - 1) {
    return "must begin and end with a letter or a digit";
  }
  if (name.find("..") != kNone || name.find(".-") != kNone || name.find("-.") != kNone) {
    return "must have a letter or a digit on both sides of each dot";
  }
  if (name.find_first_not_of("0123456789.") == kNone && std::ranges::count(name, '.') == 3) {
    return "must not look like an IP address";
  }
  return name.starts_with("xn--") ? "must not begin with xn--" : "";
}

}  // namespace

MaybeError CheckBucketName(std::string_view name) {
  const std::string_view wrong = WhatIsWrongWithBucket(name);
  if (wrong.empty()) return {};
  return Error{ErrorCode::kInvalidBucketName, "the name of a bucket " + std::string(wrong)};
}

MaybeError CheckKey(std::string_view key) {
  if (key.empty()) return Error{ErrorCode::kInvalidArgument, "the key is empty"};
  if (key.size() > kMaxKeyBytes) {
    return Error{ErrorCode::kKeyTooLongError, "the key has " + std::to_string(key.size()) +
                                                  " bytes; the limit is " +
                                                  std::to_string(kMaxKeyBytes)};
  }
  if (!IsUtf8(key)) return Error{ErrorCode::kInvalidURI, "the key is not UTF-8"};
  return {};
}

}  // namespace cairn::s3
