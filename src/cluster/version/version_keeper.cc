#include "src/cluster/version/version_keeper.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "src/base/log.h"
#include "src/base/mutation.h"
#include "src/cluster/background/proposal.h"
#include "src/store/command/command.h"

namespace cairn::version {
namespace {

// Proposals may give up early, because the keeper tries again.
constexpr int kTimeoutInElections = 5;
// A new cluster needs up to two checks: one to publish, and one to agree. Meanwhile
// `etcdctl user add` waits, but only for 5 s, whatever the election timeout is.
constexpr env::Duration kLongestCheckInterval = env::seconds(1);

}  // namespace

VersionKeeper::VersionKeeper(env::Executor& executor, background::Board& board,
                             replica::Replica& replica, const Versions& versions,
                             const membership::Cluster& cluster, NodeId self,
                             env::Duration election_timeout, std::function<bool()> ready)
    : executor_(executor),
      replica_(replica),
      versions_(versions),
      cluster_(cluster),
      self_(self),
      election_timeout_(election_timeout),
      ready_(std::move(ready)),
      runner_(executor, "", std::min(election_timeout, kLongestCheckInterval)),
      job_(runner_, "agree on the version of the formats", "",
           std::bind_front(&VersionKeeper::Pass, this),
           [this] { return replica_.health().ok() && (!published_ || !NextCommand().empty()); }) {
  runner_.ReportTo(board);
}

// It goes on after each command, because publishing may have been the only thing missing.
env::Routine<Status> VersionKeeper::Pass(background::Job& job) {
  job.PauseFor({});  // an upgrade must not wait for a backoff
  while (replica_.health().ok() && replica_.leader() != kNobody) {
    const bool published = versions_.Of(self_) == versions_.speaks();
    // After going back to an older program, an upgrade of the others has to wait for this line.
    if (published && !published_) {
      log::Info("the cluster knows which formats this member speaks",
                {{"formats", ToString(versions_.speaks())}});
    }
    published_ = published;
    const std::string command = NextCommand();
    if (command.empty()) break;
    const env::Time deadline = executor_.Now() + kTimeoutInElections * election_timeout_;
    const Status applied = co_await background::Propose(replica_, command, deadline);
    if (!applied.ok()) co_return applied;
  }
  co_return OkStatus();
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
