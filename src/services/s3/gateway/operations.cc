#include "src/services/s3/gateway/operations.h"

#include <string>

#include "src/services/s3/gateway/records.h"
#include "src/services/s3/protocol/encoding.h"
#include "src/services/s3/protocol/limits.h"

namespace cairn::s3 {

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
