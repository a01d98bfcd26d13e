// Checks the header fields of an HTTP/2 request and records them in its stream. What is wrong is only
// noted there. The session answers when the header block is complete.
#pragma once

#include <string_view>

#include "src/http/connection.h"
#include "src/http/http2_stream.h"

namespace cairn::http {

void RecordHeader(ServerContext& server, Http2Stream& stream, std::string_view name,
                  std::string_view value);
// Whether a complete header block is malformed (RFC 9113, section 8.1.1).
bool HeadersMalformed(const Http2Stream& stream);
// False for the name of a pseudo-header too.
bool IsFieldName(std::string_view name);

}  // namespace cairn::http
