// Http1Session: HTTP/1.1, with one request at a time per connection. Pipelined requests wait and
// are answered in order. Only the .cc uses the parser, Boost.Beast.
#pragma once

#include <memory>

#include "src/net/http/session.h"

namespace cairn::http {

class Connection;

std::unique_ptr<Session> NewHttp1Session(Connection& connection);

}  // namespace cairn::http
