// S3Client: calls an S3 store. All calls block, and any number of threads may make them.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "src/services/s3/link/gateway_link.h"

namespace cairn::backup {

class S3Client {
 public:
  // As GatewayLink::Make, but it sets `run_turn` itself. It does not connect yet.
  static Result<std::unique_ptr<S3Client>> Make(std::vector<std::string> variables,
                                                s3::GatewayLink::Options options);
  virtual ~S3Client() = default;

  Result<s3::ClientAnswer> Call(s3::ClientRequest request, std::string_view bytes = "");
  virtual Result<s3::ClientAnswer> Send(const s3::ClientRequest& request,
                                        const s3::RequestBody& body) = 0;
};

}  // namespace cairn::backup
