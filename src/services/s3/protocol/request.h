// Request: the head of a request, taken apart. A gateway goes through these steps:
//
// 1. ParseRequest finds bucket, key and parameters.
// 2. ReadCredentials and Verifier::Verify check the signature (signature.h).
// 3. Dispatch chooses the operation (gateway/dispatch.h).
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

inline constexpr std::string_view kMetadataPrefix = "x-amz-meta-";

using NamedValues = std::vector<std::pair<std::string, std::string>>;

std::optional<std::string_view> FindValue(const NamedValues& values, std::string_view name);

// It uses the views of the RawRequest.
struct Request {
  http::RawRequest raw = {};
  std::string_view raw_path = {};  // as sent; the resource in an error's document
  std::string bucket = {};         // empty: the service. It need not be a valid name.
  std::string key = {};            // empty: the bucket
  bool bucket_in_host = false;
  NamedValues query = {};  // decoded, in the order of the request
  // A link carries headers as parameters. These are the x-amz-* ones that are not headers too, with
  // names in lower case. They count as headers, except for a signature of version 4.
  NamedValues link_headers = {};

  // The first of that name. A parameter without '=' has an empty value.
  std::optional<std::string_view> Query(std::string_view name) const;
  std::optional<std::string_view> Header(std::string_view lower_case_name) const;
  // Calls visit(name, value) until it returns an error.
  template <class Visit>
  MaybeError ForEachHeader(Visit visit) const {
    for (const http::Field& field : raw.fields) {
      if (MaybeError error = visit(field.name, field.value)) return error;
    }
    for (const auto& [name, value] : link_headers) {
      if (MaybeError error = visit(name, value)) return error;
    }
    return {};
  }
};

// With a `domain`, the host BUCKET.DOMAIN names a bucket. The key is checked (names.h).
MaybeError ParseRequest(const http::RawRequest& raw, std::string_view domain, Request* request);

// For a query, or for the header x-amz-tagging.
MaybeError ParseQuery(std::string_view text, NamedValues* query);

struct CopySource {
  std::string bucket = {};
  std::string key = {};
  std::string version = {};  // empty: the latest
};

// For the value of x-amz-copy-source.
MaybeError ParseCopySource(std::string_view text, CopySource* source);

// The headers that are stored with an object: Content-Type and its like, and x-amz-meta-*. Names are
// in lower case, and repeated values are joined. Content-Encoding loses "aws-chunked".
MaybeError ReadStoredHeaders(const Request& request, NamedValues* headers);

}  // namespace cairn::s3
