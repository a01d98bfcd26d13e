#include "src/services/s3/protocol/errors.h"

#include <array>

#include "src/net/http/raw_request.h"
#include "src/services/s3/protocol/limits.h"
#include "src/services/s3/protocol/xml.h"

namespace cairn::s3 {
namespace {

struct ErrorRow {
  std::string_view name;
  int status;
};

constexpr auto kErrorRows = std::to_array<ErrorRow>({
    {"AccessControlListNotSupported", 400},
    {"AccessDenied", 403},
    {"AccessForbidden", 403},
    {"AuthorizationHeaderMalformed", 400},
    {"AuthorizationQueryParametersError", 400},
    {"BadDigest", 400},
    {"BucketAlreadyExists", 409},
    {"BucketNotEmpty", 409},
    {"EntityTooLarge", 400},
    {"EntityTooSmall", 400},
    {"ExpiredToken", 400},
    {"IncompleteBody", 400},
    {"InternalError", 500},
    {"InvalidAccessKeyId", 403},
    {"InvalidAction", 400},
    {"InvalidArgument", 400},
    {"InvalidBucketName", 400},
    {"InvalidBucketState", 409},
    {"InvalidDigest", 400},
    {"InvalidIdentityToken", 400},
    {"InvalidLocationConstraint", 400},
    {"InvalidPart", 400},
    {"InvalidPartOrder", 400},
    {"InvalidPolicyDocument", 400},
    {"InvalidRange", 416},
    {"InvalidRequest", 400},
    {"InvalidRetentionPeriod", 400},
    {"InvalidStorageClass", 400},
    {"InvalidTag", 400},
    {"InvalidURI", 400},
    {"InvalidWriteOffset", 400},
    {"KeyTooLongError", 400},
    {"MalformedACLError", 400},
    {"MalformedPOSTRequest", 400},
    {"MalformedPolicy", 400},
    {"MalformedXML", 400},
    {"MaxMessageLengthExceeded", 400},
    {"MetadataTooLarge", 400},
    {"MethodNotAllowed", 405},
    {"MissingContentLength", 411},
    {"MissingRequestBodyError", 400},
    {"NoSuchBucket", 404},
    {"NoSuchBucketPolicy", 404},
    {"NoSuchCORSConfiguration", 404},
    {"NoSuchKey", 404},
    {"NoSuchLifecycleConfiguration", 404},
    {"NoSuchObjectLockConfiguration", 404},
    {"NoSuchPublicAccessBlockConfiguration", 404},
    {"NoSuchTagSet", 404},
    {"NoSuchUpload", 404},
    {"NoSuchVersion", 404},
    {"NoSuchWebsiteConfiguration", 404},
    {"NotImplemented", 501},
    {"ObjectLockConfigurationNotFoundError", 404},
    {"OperationAborted", 409},
    {"OwnershipControlsNotFoundError", 404},
    {"PreconditionFailed", 412},
    {"QuotaExceeded", 403},
    {"RequestHeaderSectionTooLarge", 400},
    {"RequestTimeTooSkewed", 403},
    {"RequestTimeout", 400},
    {"ServerSideEncryptionConfigurationNotFoundError", 404},
    {"ServiceUnavailable", 503},
    {"SignatureDoesNotMatch", 403},
    {"SlowDown", 503},
    {"StorageFull", 507},
    {"TooManyBuckets", 400},
    {"XAmzContentSHA256Mismatch", 400},
});
static_assert(kErrorRows.size() == static_cast<size_t>(ErrorCode::kXAmzContentSHA256Mismatch) + 1);

}  // namespace

std::string_view NameOf(ErrorCode code) { return kErrorRows.at(static_cast<size_t>(code)).name; }

int HttpStatusOf(ErrorCode code) { return kErrorRows.at(static_cast<size_t>(code)).status; }

std::string ErrorDocument(const Error& error, std::string_view resource,
                          std::string_view request_id) {
  XmlWriter xml("Error");
  xml.Text("Code", NameOf(error.code)).Text("Message", error.message);
  for (const auto& [name, text] : error.details) xml.Text(name, text);
  return xml.Text("Resource", resource).Text("RequestId", request_id).Finish();
}

Error ErrorOfRefusal(int http_status) {
  switch (http_status) {
    case 408:
      return {ErrorCode::kRequestTimeout, "the rest of the body did not come in time"};
    case 431:
      return {ErrorCode::kRequestHeaderSectionTooLarge,
              "path and headers have more than " + std::to_string(kMaxHeadBytes) +
                  " bytes, or there are more than " + std::to_string(http::kMaxFields) +
                  " headers"};
    case 501:
      return {ErrorCode::kNotImplemented, "the header Transfer-Encoding can only be chunked"};
    case 503:
      return {ErrorCode::kSlowDown, "the gateway's memory for requests is full"};
    default:
      return {ErrorCode::kInvalidRequest, "the request is not valid HTTP/1.1"};
  }
}

}  // namespace cairn::s3
