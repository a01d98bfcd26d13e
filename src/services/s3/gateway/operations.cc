#include "src/services/s3/gateway/operations.h"

#include <string>

#include "src/services/s3/gateway/records.h"
#include "src/services/s3/protocol/encoding.h"
#include "src/services/s3/protocol/limits.h"

namespace cairn::s3 {

void RunOperation(Call& call) {
  using enum Operation;
  switch (call.operation()) {
      // clang-format off
    case kListBuckets:             return ListBuckets(call);
    case kCreateBucket:            return CreateBucket(call);
    case kHeadBucket:              return HeadBucket(call);
    case kDeleteBucket:            return DeleteBucket(call);
    case kGetBucketLocation:       return GetBucketLocation(call);
    case kGetBucketSetting:        return GetBucketSetting(call);
    case kGetBucketVersioning:     return GetBucketVersioning(call);
    case kPutBucketVersioning:     return PutBucketVersioning(call);
    case kGetBucketTagging:        return GetSetting(call, catalogpb::Setting::TAGS);
    case kPutBucketTagging:        return PutSetting(call, catalogpb::Setting::TAGS);
    case kDeleteBucketTagging:     return DeleteSetting(call, catalogpb::Setting::TAGS);
    case kGetBucketCors:           return GetSetting(call, catalogpb::Setting::CORS);
    case kPutBucketCors:           return PutSetting(call, catalogpb::Setting::CORS);
    case kDeleteBucketCors:        return DeleteSetting(call, catalogpb::Setting::CORS);
    case kGetBucketLifecycle:      return GetSetting(call, catalogpb::Setting::LIFECYCLE);
    case kPutBucketLifecycle:      return PutSetting(call, catalogpb::Setting::LIFECYCLE);
    case kDeleteBucketLifecycle:   return DeleteSetting(call, catalogpb::Setting::LIFECYCLE);
    case kGetBucketAcl:
    case kGetObjectAcl:            return GetAcl(call);
    case kPutBucketAcl:
    case kPutObjectAcl:            return PutAcl(call);
    case kListObjects:             return ListObjects(call);
    case kListObjectsV2:           return ListObjectsV2(call);
    case kListObjectVersions:      return ListObjectVersions(call);
    case kListMultipartUploads:    return ListMultipartUploads(call);
    case kListParts:               return ListParts(call);
    case kGetObject:
    case kHeadObject:              return GetObject(call);
    case kGetObjectAttributes:     return GetObjectAttributes(call);
    case kGetObjectTagging:        return GetObjectTagging(call);
    case kPutObjectTagging:        return PutObjectTagging(call);
    case kDeleteObjectTagging:     return DeleteObjectTagging(call);
    case kPostObject:              return PostObject(call);
    case kPutObject:
    case kUploadPart:              return PutObject(call);
    case kCopyObject:
    case kUploadPartCopy:          return CopyObject(call);
    case kDeleteObject:            return DeleteObject(call);
    case kDeleteObjects:           return DeleteObjects(call);
    case kCreateMultipartUpload:   return CreateMultipartUpload(call);
    case kCompleteMultipartUpload: return CompleteMultipartUpload(call);
    case kAbortMultipartUpload:    return AbortMultipartUpload(call);
      // clang-format on
  }
}

uint64_t UploadIdOf(const Request& request) {
  return UploadIdOfText(request.Query("uploadId").value_or(""));
}

MaybeError ReadPartNumber(const Request& request, uint32_t* number) {
  const uint64_t read = ParseNumber(request.Query("partNumber").value_or("")).value_or(0);
  if (read < 1 || read > kMaxParts) {
    return Error{ErrorCode::kInvalidArgument, "partNumber must be a number from 1 to 10000"};
  }
  *number = static_cast<uint32_t>(read);
  return std::nullopt;
}

MaybeError DescribePart(const Request& request, catalogpb::PutPart* part) {
  uint32_t number = 0;
  if (auto error = ReadPartNumber(request, &number)) return error;
  part->set_upload(UploadIdOf(request));
  part->set_number(number);
  return std::nullopt;
}

MaybeError ReadLimit(const Request& request, std::string_view name, uint32_t* limit) {
  const auto text = request.Query(name);
  if (!text) return std::nullopt;
  const auto read = ParseNumber(*text);
  if (!read) {
    return Error{ErrorCode::kInvalidArgument, std::string(name) + " must be a number from 0 on"};
  }
  if (*read < *limit) *limit = static_cast<uint32_t>(*read);
  return std::nullopt;
}

}  // namespace cairn::s3
