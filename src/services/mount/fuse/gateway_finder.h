// GatewayFinder: asks the members' client ports where the mount ports are.
#pragma once

#include <absl/functional/any_invocable.h>

#include <optional>
#include <string>
#include <vector>

#include "src/services/etcd/client/client.h"

namespace cairn::mount {

class GatewayFinder {
 public:
  using Done = absl::AnyInvocable<void(Result<std::vector<env::Address>>)>;

  // `dialer` outlives the finder.
  GatewayFinder(client::Dialer& dialer, std::string name)
      : dialer_(dialer), name_(std::move(name)) {}
  GatewayFinder(const GatewayFinder&) = delete;
  GatewayFinder& operator=(const GatewayFinder&) = delete;
  ~GatewayFinder() { dialer_.env().executor.Cancel(timer_); }

  // Tries each endpoint, and all again until --command-timeout is over. An error says what to do.
  // One search runs at a time.
  void Find(Done done);

 private:
  void Ask(size_t endpoint);
  void OnAnswer(size_t endpoint, const Result<std::string>& answer);

  client::Dialer& dialer_;
  const std::string name_;
  Done done_;
  env::Time until_;
  env::TimerId timer_;
  std::optional<etcd::Client> member_;
  std::vector<std::string> errors_;  // of this round
};

}  // namespace cairn::mount
