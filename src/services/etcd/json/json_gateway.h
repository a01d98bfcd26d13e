// The JSON gateway: offers every method of the API under /v3 and /v3beta, like etcd's grpc-gateway.
// A client sends the request as JSON with POST. The gateway calls the method's gRPC handler within
// the process. docs/using/requests.md#the-json-gateway describes the interface for clients.
//
// Requests: the body is one JSON object. For a method with a request stream, it is any number of
// objects, and the end of the body ends the request half.
//
// Answers: one JSON object. For a method with a response stream, each message is a line
// {"result":...} in its own HTTP chunk, because some clients rely on that.
//
// Errors: {"error","message","code"}, or in a stream
// {"error":{"grpc_code","http_code","message","http_status"}}.
//
// A long unary answer is converted piece by piece and never kept whole. When the client
// disconnects, its call ends immediately.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "src/net/http/server.h"
#include "src/services/etcd/json/json_codec.h"
#include "src/services/frontend/sliced_work.h"

namespace cairn::etcd {

class JsonGateway {
 public:
  // Registers with the server and calls its methods, including those registered later. This object
  // must outlive the server's use of it. Large bodies are read in slices.
  JsonGateway(http::Server& server, std::shared_ptr<frontend::SliceQueue> slices);
  JsonGateway(const JsonGateway&) = delete;
  JsonGateway& operator=(const JsonGateway&) = delete;

 private:
  class Call;
  struct Route {
    std::string method;  // such as "/etcdserverpb.KV/Range"
    const JsonMessage* request;
    const JsonMessage* response;
    bool request_stream, response_stream;
    bool watch;
  };

  void Serve(const http::HttpRequest& request, http::HttpCall call);

  http::Server& server_;
  const std::shared_ptr<frontend::SliceQueue> slices_;
  // Total size of the bodies that are copied to be read in slices.
  const std::shared_ptr<size_t> held_bytes_ = std::make_shared<size_t>(0);
  JsonSchema schema_;
  std::map<std::string, Route, std::less<>> routes_;  // by path, without "/v3"
};

// The HTTP status that grpc-gateway uses for an error.
int HttpStatusOf(StatusCode code);

}  // namespace cairn::etcd
