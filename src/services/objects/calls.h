// The calls by which commands and services reach the store `files`, as for `cairn key` and `bucket`.
#pragma once

#include <string>
#include <string_view>

#include "proto/cairn/objects.pb.h"
#include "src/services/frontend/call.h"

namespace cairnpb {
class Objects;
}
namespace diskspb {
class LostFiles;
class LostFilesRequest;
}  // namespace diskspb

namespace cairn::objects::calls {

inline audit::Details DescribeWrite(const catalogpb::Write&, const catalogpb::WriteReply* reply) {
  if (reply == nullptr || reply->outcome() == catalogpb::OK) return {};
  return {.error = catalogpb::Outcome_Name(reply->outcome())};
}
inline bool IsFirstOrLastStep(std::string_view write) {
  return frontend::HasAnyOf<3, 7>(frontend::BytesIn(write, 20));
}

// These two are about keys or buckets, and run as the operator.
inline constexpr frontend::Call<catalogpb::Read, catalogpb::ReadReply> kRead{
    "/cairnpb.Objects/Read", frontend::Permission::kRoot, frontend::OnlyReads};
inline constexpr frontend::Call<catalogpb::Write, catalogpb::WriteReply> kWrite{
    "/cairnpb.Objects/Write", frontend::Permission::kRoot, DescribeWrite};
// A step of a restore. It may be repeated.
inline constexpr frontend::Call<catalogpb::Write, catalogpb::WriteReply> kRestore{
    "/cairnpb.Objects/Restore", frontend::Permission::kRoot, IsFirstOrLastStep};
inline constexpr frontend::Call<frontend::Empty, cairnpb::Objects> kFigures{
    "/cairnpb.Objects/Figures", frontend::Permission::kRoot, frontend::OnlyReads};
// The file systems serve this one.
inline constexpr frontend::Call<diskspb::LostFilesRequest, diskspb::LostFiles> kLostFiles{
    "/cairnpb.Mount/LostFiles", frontend::Permission::kRoot, frontend::HasAnyOf<1>};

}  // namespace cairn::objects::calls
