// S3's errors: codes, statuses, and the document that carries them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace cairn::s3 {

// Spelled as on the wire, in the order of the table in errors.cc.
enum class ErrorCode : uint8_t {
  kAccessControlListNotSupported,
  kAccessDenied,
  kAccessForbidden,
  kAuthorizationHeaderMalformed,
  kAuthorizationQueryParametersError,
  kBadDigest,
  kBucketAlreadyExists,
  kBucketNotEmpty,
  kEntityTooLarge,
  kEntityTooSmall,
  kExpiredToken,
  kIncompleteBody,
  kInternalError,
  kInvalidAccessKeyId,
  kInvalidAction,
  kInvalidArgument,
  kInvalidBucketName,
  kInvalidBucketState,
  kInvalidDigest,
  kInvalidIdentityToken,
  kInvalidLocationConstraint,
  kInvalidPart,
  kInvalidPartOrder,
  kInvalidPolicyDocument,
  kInvalidRange,
  kInvalidRequest,
  kInvalidRetentionPeriod,
  kInvalidStorageClass,
  kInvalidTag,
  kInvalidURI,
  kInvalidWriteOffset,
  kKeyTooLongError,
  kMalformedACLError,
  kMalformedPOSTRequest,
  kMalformedPolicy,
  kMalformedXML,
  kMaxMessageLengthExceeded,
  kMetadataTooLarge,
  kMethodNotAllowed,
  kMissingContentLength,
  kMissingRequestBodyError,
  kNoSuchBucket,
  kNoSuchBucketPolicy,
  kNoSuchCORSConfiguration,
  kNoSuchKey,
  kNoSuchLifecycleConfiguration,
  kNoSuchObjectLockConfiguration,
  kNoSuchPublicAccessBlockConfiguration,
  kNoSuchTagSet,
  kNoSuchUpload,
  kNoSuchVersion,
  kNoSuchWebsiteConfiguration,
  kNotImplemented,
  kObjectLockConfigurationNotFoundError,
  kOperationAborted,
  kOwnershipControlsNotFoundError,
  kPreconditionFailed,
  kQuotaExceeded,
  kRequestHeaderSectionTooLarge,
  kRequestTimeTooSkewed,
  kRequestTimeout,
  kServerSideEncryptionConfigurationNotFoundError,
  kServiceUnavailable,
  kSignatureDoesNotMatch,
  kSlowDown,
  kStorageFull,
  kTooManyBuckets,
  kXAmzContentSHA256Mismatch,
};

std::string_view NameOf(ErrorCode code);
int HttpStatusOf(ErrorCode code);

struct Error {
  ErrorCode code = ErrorCode::kInternalError;
  std::string message = {};  // names the cause
  // Further elements of the document. The names are literals.
  std::vector<std::pair<std::string_view, std::string>> details = {};
};

// Empty if all is well. After an error, a function's results are unspecified.
using MaybeError = std::optional<Error>;

std::string ErrorDocument(const Error& error, std::string_view resource,
                          std::string_view request_id);
// For the status of http::ExchangeHandler::OnRefused.
Error ErrorOfRefusal(int http_status);

}  // namespace cairn::s3
