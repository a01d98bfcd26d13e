// The conditions of requests. The gateway judges those of a read, on the record that it has read.
// The store judges those of a write, when it applies it.
#pragma once

#include <cstdint>
#include <string_view>

#include "proto/cairn/objects.pb.h"
#include "src/services/s3/protocol/request.h"

namespace cairn::s3 {

struct ConditionHeaders {
  std::string_view match, none_match, modified_since, unmodified_since;
};

inline constexpr ConditionHeaders kReadConditions = {"if-match", "if-none-match",
                                                     "if-modified-since", "if-unmodified-since"};
inline constexpr ConditionHeaders kSourceConditions = {
    "x-amz-copy-source-if-match", "x-amz-copy-source-if-none-match",
    "x-amz-copy-source-if-modified-since", "x-amz-copy-source-if-unmodified-since"};

enum class Verdict : uint8_t { kHolds, kNotModified, kFails };

// As in HTTP, a time that cannot be read is ignored.
Verdict JudgeRead(const Request& request, const ConditionHeaders& names,
                  const catalogpb::Object& object);
// False: If-Range names another version, so the client needs the whole object.
bool RangeApplies(const Request& request, const catalogpb::Object& object);

// If-Match and If-None-Match.
void ReadWriteConditions(const Request& request, catalogpb::Conditions* conditions);

}  // namespace cairn::s3
