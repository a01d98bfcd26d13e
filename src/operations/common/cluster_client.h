// ClusterClient: makes a command's calls for the role root, through whichever member answers.
#pragma once

#include <memory>

#include "src/services/frontend/client/blocking_client.h"

namespace cairn::operations {

class ClusterClient final : public client::BlockingClient {
 public:
  // Each member is tried twice, because a connection may have been lost.
  static constexpr size_t kRounds = 2;

  // See frontend::Invocation::connect. A process has only one `call`.
  static Result<std::unique_ptr<ClusterClient>> Make(const frontend::Invocation& call);

  // It goes on for the command's timeout, because members may be starting.
  explicit ClusterClient(const client::Options& options)
      : BlockingClient(options, {client::FinalErrorForRoot, {kRounds, options.command_timeout}}) {}
};

}  // namespace cairn::operations
