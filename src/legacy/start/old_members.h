// OldMembers: finds out whether a member of a release before 0.3 still runs. Such a member cannot
// read the snapshots of this one. So a rolling upgrade leads through 0.3, and any other begins with
// a stop of all members (docs/operating/versions.md).
//
// A member that runs dials this one about once a second, and its hello says what it speaks. So this
// object only listens at the peer ports for a while. It answers nobody.
//
// Runs on the executor's thread.
#pragma once

#include <absl/functional/any_invocable.h>

#include <memory>
#include <vector>

#include "src/env/env.h"
#include "src/env/timer.h"
#include "src/net/transport/incoming.h"
#include "src/program/config/config.h"

namespace cairn::legacy {

class OldMembers final : private transport::Incoming::Owner {
 public:
  // Ok: none was heard. FailedPrecondition, with what to do: one runs. Other errors: a peer port
  // cannot be used. Runs once, in its own turn, when the ports are free again.
  using Done = absl::AnyInvocable<void(const Status&)>;

  // A member without data has none to convert. So it takes the word of one that has listened.
  OldMembers(env::Env env, const config::Config& config, ClusterId cluster, bool has_data,
             Done done);

 private:
  bool OnHello(transport::Incoming& from, const transport::Hello& hello) override;
  void OnIncomingFrame(transport::Incoming&, transport::ReceivedFrame) override {}
  void OnIncomingBroken(transport::Incoming&, const Status&) override {}

  void Listen(const std::vector<membership::Url>& urls);
  void FinishAfter(env::Duration wait);

  env::Env env_;
  const ClusterId cluster_;
  const bool has_data_;
  Done done_;
  const transport::Options options_;
  std::vector<std::unique_ptr<env::Listener>> listeners_;
  std::vector<std::unique_ptr<transport::Incoming>> callers_;
  Status found_;
  env::Timer timer_{env_.executor};
};

}  // namespace cairn::legacy
