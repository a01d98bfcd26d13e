// Request: the head of a request, taken apart. A gateway goes through these steps:
//
// 1. ParseRequest finds bucket, key and parameters.
// 2. ReadCredentials and Verifier::Verify check the signature (signature.h).
// 3. Dispatch chooses the operation (dispatch.h).
// 4. PlanBody, BodyDecoder and BodyHasher take the body (body.h).
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/net/http/raw_request.h"
#include "src/services/s3/protocol/errors.h"

namespace cairn::s3 {

using NamedValues = std::vector<std::pair<std::string, std::string>>;

// It uses the views of the RawRequest.
struct Request {
  http::RawRequest raw = {};
  std::string_view raw_path = {};  // as sent; the resource in an error's document
  std::string bucket = {};         // empty: the service. It need not be a valid name.
  std::string key = {};            // empty: the bucket
  bool bucket_in_host = false;
  NamedValues query = {};  // decoded, in the order of the request

  // The first of that name. A parameter without '=' has an empty value.
  std::optional<std::string_view> Query(std::string_view name) const;
  std::optional<std::string_view> Header(std::string_view lower_case_name) const;
};

// With a `domain`, the host BUCKET.DOMAIN names a bucket. The key is checked (names.h).
MaybeError ParseRequest(const http::RawRequest& raw, std::string_view domain, Request* request);

struct CopySource {
  std::string bucket = {};
  std::string key = {};
};

// For the value of x-amz-copy-source. A version other than "null" is an error.
MaybeError ParseCopySource(std::string_view text, CopySource* source);

// The headers that are stored with an object: Content-Type and its like, and x-amz-meta-*. Names are
// in lower case, and repeated values are joined. Content-Encoding loses "aws-chunked".
MaybeError ReadStoredHeaders(const Request& request, NamedValues* headers);

}  // namespace cairn::s3
