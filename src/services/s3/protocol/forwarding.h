// Proxies and CDNs change a request on its way. These functions tell what its client has sent.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "src/net/http/raw_request.h"
#include "src/services/s3/protocol/request.h"

namespace cairn::s3 {

// Up to four other sets of headers that the client may have signed. Each means the same request to
// the gateway, so a signature of any of them allows nothing that its signer has not allowed.
std::vector<std::vector<http::Field>> GuessSentHeaders(const Request& request,
                                                       std::string_view signed_headers);
// The first signed header that has neither arrived nor can be guessed. Empty if there is none.
std::string_view FindLostHeader(const Request& request, std::string_view signed_headers);

// CloudFront adds this to every request, after the client has signed it. The gateway ignores it.
inline constexpr std::string_view kCloudFrontHeader = "x-amz-cf-id";

// The request's URL as its client knows it, without the query. Any peer may name the scheme, so use
// this only in the answer to a POST, which no cache gives to another client.
std::string UrlOfClient(const Request& request);

}  // namespace cairn::s3
