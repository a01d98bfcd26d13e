// ClusterClient: makes a command's calls for the role root, through whichever member answers.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "src/env/posix/real_env.h"
#include "src/services/frontend/client/endpoint_list.h"
#include "src/services/frontend/command.h"

namespace cairn::cli {

class ClusterClient final : public frontend::RootClient {
 public:
  // See frontend::Invocation::connect. A process has only one `call`.
  static Result<std::unique_ptr<ClusterClient>> Make(const frontend::Invocation& call);

  const client::Options& options() const { return dialer_->options(); }

  // It goes on for the command's timeout, because members may be starting.
  Result<std::string> Ask(const std::string& path, const std::string& request) override {
    return Ask(path, request, client::FinalErrorForRoot, options().command_timeout);
  }
  Result<std::string> Ask(const std::string& path, const std::string& request,
                          std::optional<Status> (*final_error)(const Status&),
                          env::Duration timeout);
  Result<std::string> Tell(const std::string& path, const std::string& request) override;

 private:
  env::posix::RealEnv real_;
  std::unique_ptr<client::Dialer> dialer_;
  std::optional<client::EndpointList> members_;
};

}  // namespace cairn::cli
