#include "src/services/s3/gateway/outcomes.h"

#include <string>

namespace cairn::s3 {
namespace {

Error ErrorOfEvents(catalogpb::Outcome outcome) {
  using enum ErrorCode;
  switch (outcome) {
    case catalogpb::EVENTS_FULL:
      return {kSlowDown, "a webhook of this bucket has a full queue; see `cairn webhook ls`"};
    case catalogpb::NO_SUCH_WEBHOOK:
      return {kInvalidArgument, "an ARN names no webhook; see `cairn webhook ls`"};
    case catalogpb::TOO_MANY_QUEUES:
      return {kSlowDown, "too many buckets have streams of events; listen to all buckets in one"};
    default:
      return {kInternalError, "the store gave the outcome " + std::to_string(outcome)};
  }
}

}  // namespace

Error ErrorOfOutcome(catalogpb::Outcome outcome) {
  using enum ErrorCode;
  switch (outcome) {
    case catalogpb::MALFORMED:
      return {kInvalidArgument, "a name, a header or a setting is longer than the store allows"};
    case catalogpb::NO_SUCH_ACCESS_KEY:
      return {kInvalidAccessKeyId, "the access key or its user does not exist; see `cairn key ls`"};
    case catalogpb::ACCESS_DENIED:
      return {kAccessDenied,
              "the access key has no permission for this; check its limits, its user or account, "
              "and the bucket's policy"};
    case catalogpb::NO_SUCH_BUCKET:
      return {kNoSuchBucket, "the bucket does not exist"};
    case catalogpb::NO_SUCH_OBJECT:
      return {kNoSuchKey, "the bucket has no object with this key"};
    case catalogpb::NO_SUCH_VERSION:
      return {kNoSuchVersion, "the key has no such version"};
    case catalogpb::IS_DELETE_MARKER:
      return {kMethodNotAllowed, "this version is a delete marker; it can only be deleted"};
    case catalogpb::VERSIONED:
      return {kNotImplemented, "a bucket that has or had versioning takes no appends; use another"};
    case catalogpb::WRONG_SEQUENCE:
      return {kOperationAborted,
              "x-cairn-sequence is not the producer's next number, nor one of its last 16 with the "
              "same bytes; a new producer begins with 1"};
    case catalogpb::RESTORING:
      return {kOperationAborted,
              "the bucket is being restored, and is not whole yet; see `cairn bucket ls`"};
    case catalogpb::LOCKED:
      return {kAccessDenied,
              "object lock protects this version; HEAD shows its retention and legal hold"};
    case catalogpb::PUBLIC_ACCESS_BLOCKED:
      return {kAccessDenied, "the bucket's public access block forbids this; change that first"};
    case catalogpb::ACLS_DISABLED:
      return {kAccessControlListNotSupported,
              "the bucket's ownership is BucketOwnerEnforced, so it takes no ACL; leave it out"};
    case catalogpb::NO_OBJECT_LOCK:
      return {kInvalidRequest,
              "the bucket has no object lock; turn it on with PutObjectLockConfiguration"};
    case catalogpb::LOCK_NEEDS_VERSIONS:
      return {kInvalidBucketState, "object lock needs versioning, which must then stay enabled"};
    case catalogpb::IMPORTING:
      return {kOperationAborted, "the bucket takes writes after `cairn import-s3 finish`"};
    case catalogpb::NOT_IMPORTING:
      return {kInvalidBucketState, "the bucket has no unfinished import from this source"};
    case catalogpb::NO_SUCH_UPLOAD:
      return {kNoSuchUpload, "the key has no such upload; it may have been completed or aborted"};
    case catalogpb::NO_SUCH_PART:
      return {kInvalidPart, "the object has no part with this number"};
    case catalogpb::ALREADY_EXISTS:
      return {kBucketAlreadyExists, "another account has a bucket with this name"};
    case catalogpb::BUCKET_NOT_EMPTY:
      return {kBucketNotEmpty,
              "the bucket still has objects, versions or delete markers; delete them first"};
    case catalogpb::TOO_MANY_BUCKETS:
      return {kTooManyBuckets, "the cluster has reached its limit of buckets; delete one first"};
    case catalogpb::PRECONDITION_FAILED:
      return {kPreconditionFailed, "a condition of the request does not hold for the object"};
    case catalogpb::INVALID_WRITE_OFFSET:
      return {kInvalidWriteOffset, "x-amz-write-offset-bytes is not the size of the object"};
    case catalogpb::INVALID_RANGE:
      return {kInvalidRange, "the object has no byte in this range"};
    case catalogpb::QUOTA_EXCEEDED:
      return {kQuotaExceeded, "the bucket would exceed its quota; see `cairn bucket ls`"};
    case catalogpb::NO_SPACE:
      return {kStorageFull, "the store \"files\" has no room for more records; deletes work"};
    case catalogpb::CHANGED:
      return {kServiceUnavailable, "other writes kept changing what this one needs; try again"};
    case catalogpb::SESSION_ENDED:
      return {kServiceUnavailable, "this member was cut off during the write; try again"};
    default:
      return ErrorOfEvents(outcome);
  }
}

Error ErrorOfStore(const Status& status) {
  using enum ErrorCode;
  if (status.reason() == Reason::kBytesLost) return ErrorOfBytes(status);
  if (status.outcome_unknown()) {
    return {kServiceUnavailable, "the write may or may not take effect: " + status.message()};
  }
  switch (status.code()) {
    case StatusCode::kUnavailable:
    case StatusCode::kDeadlineExceeded:
      return {kServiceUnavailable, "the store \"files\" does not answer: " + status.message()};
    case StatusCode::kResourceExhausted:
      return {kSlowDown, "this member has too many open requests: " + status.message()};
    case StatusCode::kFailedPrecondition:  // another site serves, or soon will
      return {kServiceUnavailable, status.message()};
    default:
      return {kInternalError, "the store \"files\" has failed: " + status.message()};
  }
}

Error ErrorOfBytes(const Status& status) {
  using enum ErrorCode;
  switch (status.code()) {
    case StatusCode::kResourceExhausted:
      return {kStorageFull, "the disks are full; reads and deletes work: " + status.message()};
    case StatusCode::kUnavailable:
    case StatusCode::kDeadlineExceeded:
      return {kServiceUnavailable, "the disks cannot be reached: " + status.message()};
    case StatusCode::kPermissionDenied:
      return {kServiceUnavailable, "this gateway cannot serve it: " + status.message()};
    case StatusCode::kFailedPrecondition:  // as above
      return {kServiceUnavailable, status.message()};
    case StatusCode::kNotFound:
      return {kServiceUnavailable, "the object was deleted meanwhile: " + status.message()};
    default:
      return {kInternalError, "the bytes of the object cannot be read: " + status.message()};
  }
}

}  // namespace cairn::s3
