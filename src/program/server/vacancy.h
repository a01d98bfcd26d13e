// Vacancy: holds the peer ports of a process that has no data yet. It tells the members that dial it
// so, and tells its owner where they are.
//
// Runs on the executor's thread.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/cluster/membership/url.h"
#include "src/env/env.h"
#include "src/net/transport/incoming.h"

namespace cairn::server {

class Vacancy final : private transport::Incoming::Owner {
 public:
  // Neither may destroy this object.
  struct Hooks {
    // For a process that asks who is in the cluster. Nothing: it is refused.
    std::function<std::optional<std::string>()> introduction;
    // A member has dialled.
    std::function<void(const transport::Hello&)> sought;
  };

  Vacancy(env::Env env, Hooks hooks);
  Vacancy(const Vacancy&) = delete;
  Vacancy& operator=(const Vacancy&) = delete;

  Status Listen(const std::vector<membership::Url>& urls);

 private:
  bool OnHello(transport::Incoming& from, const transport::Hello& hello) override;
  void OnIncomingFrame(transport::Incoming&, transport::ReceivedFrame) override {}
  void OnIncomingBroken(transport::Incoming& from, const Status&) override { Drop(from); }

  void OnAccept(std::unique_ptr<env::Stream> stream);
  void Drop(transport::Incoming& caller);

  env::Env env_;
  const Hooks hooks_;
  const transport::Options options_;
  std::vector<std::unique_ptr<transport::Incoming>> callers_;  // oldest first
  // They last until the end of the turn, because one of their functions may still run.
  std::vector<std::unique_ptr<transport::Incoming>> dropped_;
  env::TurnTask bury_;
  std::vector<std::unique_ptr<env::Listener>> listeners_;
};

}  // namespace cairn::server
