// OldCluster: finds out whether the other members still run below version::kOldestServed. A rolling
// upgrade begins at that version, and any other with a stop of all members
// (docs/operating/versions.md).
//
// A member that runs dials this one about once a second, and its hello says what it speaks and
// writes. So this object only listens at the peer ports for a while. It answers nobody.
//
// Runs on the executor's thread.
#pragma once

#include <absl/functional/any_invocable.h>

#include <memory>
#include <string>
#include <vector>

#include "src/cluster/membership/url.h"
#include "src/env/env.h"
#include "src/env/timer.h"
#include "src/net/transport/incoming.h"

namespace cairn::server {

// Whether the member in `data_dir` may be of such a cluster: it has never recorded that version.
Result<bool> MayBeOfOldCluster(env::Env env, const std::string& data_dir);
// FailedPrecondition, with what to do, if the sender runs in such a cluster.
Status CheckNotOfOldCluster(const transport::Hello& hello);

class OldCluster final : private transport::Incoming::Owner {
 public:
  // Ok: none was heard. FailedPrecondition, with what to do: it runs. Other errors: a peer port
  // cannot be used. Runs once, in its own turn, when the ports are free again.
  using Done = absl::AnyInvocable<void(const Status&)>;

  OldCluster(env::Env env, const std::vector<membership::Url>& peer_urls, ClusterId cluster,
             Done done);

 private:
  bool OnHello(transport::Incoming& from, const transport::Hello& hello) override;
  void OnIncomingFrame(transport::Incoming&, transport::ReceivedFrame) override {}
  void OnIncomingBroken(transport::Incoming&, const Status&) override {}

  void Listen(const std::vector<membership::Url>& urls);
  void FinishAfter(env::Duration wait);

  env::Env env_;
  const ClusterId cluster_;
  Done done_;
  const transport::Options options_;
  std::vector<std::unique_ptr<env::Listener>> listeners_;
  std::vector<std::unique_ptr<transport::Incoming>> callers_;
  Status found_;
  bool raised_ = false;  // a member has said that the cluster has reached the version
  env::Timer timer_{env_.executor};
};

}  // namespace cairn::server
