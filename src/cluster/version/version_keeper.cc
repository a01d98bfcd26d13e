#include "src/cluster/version/version_keeper.h"

#include <utility>
#include <vector>

#include "src/base/log.h"
#include "src/base/mutation.h"
#include "src/store/command/command.h"

namespace cairn::version {
namespace {

// Proposals may give up early, because the keeper tries again.
constexpr int kTimeoutInIntervals = 5;

}  // namespace

VersionKeeper::VersionKeeper(env::Executor& executor, replica::Replica& replica,
                             const Versions& versions, const membership::Cluster& cluster,
                             NodeId self, env::Duration interval, std::function<bool()> ready)
    : executor_(executor),
      replica_(replica),
      versions_(versions),
      cluster_(cluster),
      self_(self),
      interval_(interval),
      ready_(std::move(ready)) {
  Wait();
}

void VersionKeeper::Wait() {
  timer_.After(interval_, [this] {
    Look();
    Wait();
  });
}

void VersionKeeper::Look() {
  if (under_way_ || !replica_.health().ok() || replica_.leader() == kNobody) return;
  const bool published = versions_.Of(self_) == versions_.speaks();
  // After going back to an older program, an upgrade of the others has to wait for this line.
  if (published && !published_) {
    log::Info("the cluster knows which formats this member speaks",
              {{"formats", ToString(versions_.speaks())}});
  }
  published_ = published;
  const std::string command = NextCommand();
  if (command.empty()) return;
  under_way_ = true;
  replica_.Propose(command, executor_.Now() + kTimeoutInIntervals * interval_,
                   [this](const Result<std::string>& reply) {
                     under_way_ = false;
                     // Publishing may have been the only thing missing.
                     if (reply.ok()) return Look();
                     log::Warn("publishing or agreeing on a version failed; will retry",
                               {{"error", reply.status()}});
                   });
}

std::string VersionKeeper::NextCommand() const {
  std::string command;
  // A member that is not in the list yet cannot publish anything.
  if (versions_.Of(self_) != versions_.speaks()) {
    if (cluster_.Find(self_).has_value() && ready_()) {
      command::Encode(command::Kind::kMemberVersion, EncodePublished({self_, versions_.speaks()}),
                      &command);
    }
    return command;
  }
  if (replica_.leader() != self_) return command;
  std::vector<NodeId> members;
  for (const membership::Member& member : cluster_.Members()) members.push_back(member.id);
  Version all = versions_.HighestOfAll(members);
  if (MUTATION("version-agreed-by-leader")) all = versions_.speaks().highest;
  if (all > versions_.agreed())
    command::Encode(command::Kind::kClusterVersion, EncodeAgreed(all), &command);
  return command;
}

}  // namespace cairn::version
