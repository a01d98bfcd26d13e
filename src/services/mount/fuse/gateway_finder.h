// GatewayFinder: asks the members' client ports where the mount ports are.
#pragma once

#include <absl/functional/any_invocable.h>

#include <optional>
#include <string>
#include <vector>

#include "src/services/frontend/client/endpoint_list.h"

namespace cairn::mount {

class GatewayFinder {
 public:
  using Done = absl::AnyInvocable<void(Result<std::vector<env::Address>>)>;

  // `dialer` outlives the finder.
  GatewayFinder(client::Dialer& dialer, std::string name)
      : dialer_(dialer), name_(std::move(name)) {}

  // Tries each endpoint, and all again until --command-timeout is over. An error says what to do.
  // One search runs at a time.
  void Find(Done done);

 private:
  client::Dialer& dialer_;
  const std::string name_;
  std::optional<client::EndpointList> members_;  // during a search
};

}  // namespace cairn::mount
