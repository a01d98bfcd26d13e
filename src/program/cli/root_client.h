// ClusterClient: makes a command's calls for the role root, through whichever member answers.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "src/env/posix/real_env.h"
#include "src/services/common/command.h"
#include "src/services/etcd/client/endpoint_list.h"

namespace cairn::cli {

class ClusterClient final : public frontend::RootClient {
 public:
  // See frontend::Invocation::connect.
  static Result<std::unique_ptr<ClusterClient>> Make(const frontend::Invocation& call);

  env::posix::RealEnv& real() { return real_; }
  const client::Options& options() const { return dialer_->options(); }
  // From now on Ask goes on for the command's timeout, because members may be starting.
  void BePatient() { patience_ = options().command_timeout; }

  Result<std::string> Ask(const std::string& path, const std::string& request) override;
  Result<std::string> Tell(const std::string& path, const std::string& request) override;

  // The loop's clock stands still while a write blocks, and timeouts count from it.
  env::Time Now();
  // Between two attempts.
  void Pause();

 private:
  env::posix::RealEnv real_;
  std::unique_ptr<client::Dialer> dialer_;
  std::optional<etcd::EndpointList> members_;
  env::Duration patience_{0};
};

}  // namespace cairn::cli
