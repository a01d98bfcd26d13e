#include "src/services/s3/gateway/operations.h"

#include <string>

#include "src/services/s3/gateway/encryption.h"
#include "src/services/s3/gateway/events.h"
#include "src/services/s3/gateway/locks.h"
#include "src/services/s3/gateway/records.h"
#include "src/services/s3/gateway/rights.h"
#include "src/services/s3/protocol/encoding.h"
#include "src/services/s3/protocol/limits.h"

namespace cairn::s3 {

void RunOperation(Call& call) {
  using enum Operation;
  using catalogpb::Setting;
  switch (call.operation()) {
      // clang-format off
    case kListBuckets:             return call.Run(ListBuckets(call));
    case kCreateBucket:            return call.Run(CreateBucket(call));
    case kHeadBucket:              return call.Run(HeadBucket(call));
    case kDeleteBucket:            return call.Run(DeleteBucket(call));
    case kGetBucketLocation:       return call.Run(GetBucketLocation(call));
    case kGetBucketSetting:        return call.Run(GetBucketSetting(call));
    case kGetBucketVersioning:     return call.Run(GetBucketVersioning(call));
    case kPutBucketVersioning:     return call.Run(PutBucketVersioning(call));
    case kGetObjectLockConfiguration: return call.Run(GetLockRule(call));
    case kPutObjectLockConfiguration: return call.Run(PutLockRule(call));
    case kGetObjectRetention:
    case kGetObjectLegalHold:      return call.Run(GetLock(call));
    case kPutObjectRetention:
    case kPutObjectLegalHold:      return call.Run(PutLock(call));
    case kGetBucketTagging:        return call.Run(GetSetting(call, Setting::TAGS));
    case kPutBucketTagging:        return call.Run(PutSetting(call, Setting::TAGS));
    case kDeleteBucketTagging:     return call.Run(DeleteSetting(call, Setting::TAGS));
    case kGetBucketEncryption:     return call.Run(GetBucketEncryption(call));
    case kPutBucketEncryption:     return call.Run(PutBucketEncryption(call));
    case kDeleteBucketEncryption:  return call.Run(DeleteSetting(call, Setting::ENCRYPTION));
    case kGetBucketNotification:   return call.Run(GetEventRules(call));
    case kPutBucketNotification:   return call.Run(PutEventRules(call));
    case kListenBucketNotification: return call.Run(StreamEvents(call));
    case kGetBucketCors:           return call.Run(GetSetting(call, Setting::CORS));
    case kPutBucketCors:           return call.Run(PutSetting(call, Setting::CORS));
    case kDeleteBucketCors:        return call.Run(DeleteSetting(call, Setting::CORS));
    case kGetBucketLifecycle:      return call.Run(GetSetting(call, Setting::LIFECYCLE));
    case kPutBucketLifecycle:      return call.Run(PutSetting(call, Setting::LIFECYCLE));
    case kDeleteBucketLifecycle:   return call.Run(DeleteSetting(call, Setting::LIFECYCLE));
    case kGetBucketPolicy:         return call.Run(GetBucketPolicy(call));
    case kPutBucketPolicy:
    case kDeleteBucketPolicy:      return call.Run(ChangeBucketPolicy(call));
    case kGetBucketPolicyStatus:   return call.Run(GetBucketPolicyStatus(call));
    case kGetPublicAccessBlock:    return call.Run(GetAccessBlock(call));
    case kPutPublicAccessBlock:
    case kDeletePublicAccessBlock: return call.Run(ChangeAccessBlock(call));
    case kGetBucketOwnershipControls: return call.Run(GetOwnership(call));
    case kPutBucketOwnershipControls:
    case kDeleteBucketOwnershipControls: return call.Run(ChangeOwnership(call));
    case kGetBucketAcl:
    case kGetObjectAcl:            return call.Run(GetAcl(call));
    case kPutBucketAcl:
    case kPutObjectAcl:            return call.Run(PutAcl(call));
    case kListObjects:             return call.Run(ListObjects(call));
    case kListObjectsV2:           return call.Run(ListObjectsV2(call));
    case kListObjectVersions:      return call.Run(ListObjectVersions(call));
    case kListMultipartUploads:    return call.Run(ListMultipartUploads(call));
    case kListParts:               return call.Run(ListParts(call));
    case kGetObject:
    case kHeadObject:              return GetObject(call);
    case kGetObjectAttributes:     return call.Run(GetObjectAttributes(call));
    case kGetObjectTagging:        return call.Run(GetObjectTagging(call));
    case kPutObjectTagging:        return call.Run(PutObjectTagging(call));
    case kDeleteObjectTagging:     return call.Run(DeleteObjectTagging(call));
    case kPostObject:              return PostObject(call);
    case kPutObject:
    case kUploadPart:              return PutObject(call);
    case kCopyObject:
    case kUploadPartCopy:          return call.Run(CopyObject(call));
    case kDeleteObject:            return call.Run(DeleteObject(call));
    case kDeleteObjects:           return call.Run(DeleteObjects(call));
    case kCreateMultipartUpload:   return call.Run(CreateMultipartUpload(call));
    case kCompleteMultipartUpload: return call.Run(CompleteMultipartUpload(call));
    case kAbortMultipartUpload:    return call.Run(AbortMultipartUpload(call));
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
