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
constexpr env::Duration kLongestCheckInterval = env::seconds(1);
// While clients wait for the version, or new stores for this member.
constexpr env::Duration kHastyCheckInterval = env::milliseconds(10);
// How long a leader waits for connected members to publish their versions themselves. Those that do
// get their replicas of the first stores at once.
constexpr env::Duration kPublishTimeout = env::seconds(3);

std::string PublishCommand(NodeId member, Range speaks) {
  std::string command;
  command::Encode(command::Kind::kMemberVersion, EncodePublished({member, speaks}), &command);
  return command;
}

std::string AgreeCommand(Version version) {
  std::string command;
  command::Encode(command::Kind::kClusterVersion, EncodeAgreed(version), &command);
  return command;
}

}  // namespace

VersionKeeper::VersionKeeper(env::Executor& executor, background::Board& board,
                             replica::Replica& replica, const Versions& versions,
                             const membership::Cluster& cluster, NodeId self,
                             env::Duration election_timeout, std::function<bool()> ready,
                             std::function<bool(NodeId)> reaches)
    : executor_(executor),
      replica_(replica),
      versions_(versions),
      cluster_(cluster),
      self_(self),
      election_timeout_(election_timeout),
      ready_(std::move(ready)),
      reaches_(std::move(reaches)),
      runner_(executor, "", std::min(election_timeout, kLongestCheckInterval)),
      job_(runner_, "agree on the version of the formats", "",
           std::bind_front(&VersionKeeper::Pass, this), [this] {
             return replica_.health().ok() &&
                    (!published_ || !versions_.served() || !NextCommand().empty());
           }) {
  runner_.ReportTo(board);
}

void VersionKeeper::OnReplicaChanged() {
  if (!published_ || !versions_.served()) wake_.Soon([this] { job_.Poll(); });
}

// It goes on after each command, because publishing may have been the only thing missing.
env::Routine<Status> VersionKeeper::Pass(background::Job& job) {
  job.PauseFor({});  // an upgrade must not wait for a backoff
  const env::Time hasty_until = executor_.Now() + kPublishTimeout;
  while (replica_.health().ok() && replica_.leader() != kNobody) {
    const bool published = versions_.Of(self_) == versions_.speaks();
    // After going back to an older program, an upgrade of the others has to wait for this line.
    if (published && !published_) {
      log::Info("the cluster knows which formats this member speaks",
                {{"formats", ToString(versions_.speaks())}});
    }
    published_ = published;
    const env::Time deadline = executor_.Now() + kTimeoutInElections * election_timeout_;
    const Term term = replica_.term();
    // After a start, the state may be below kOldestServed only because the log is not replayed yet.
    if (!versions_.served() && replica_.leader() == self_ && caught_up_in_ != term) {
      const Status read = co_await background::ReadIndex(replica_, deadline);
      if (!read.ok()) co_return read;
      caught_up_in_ = term;
      caught_up_at_ = executor_.Now();
      continue;
    }
    const std::string command = NextCommand();
    if (command.empty()) {
      if (versions_.served() && (published || !cluster_.Find(self_))) break;
      const int intervals = executor_.Now() < hasty_until ? 1 : 10;
      co_await env::Sleep(executor_, intervals * kHastyCheckInterval);
      continue;
    }
    const Status applied = co_await background::Propose(replica_, command, deadline);
    if (!applied.ok()) co_return applied;
  }
  co_return OkStatus();
}

std::string VersionKeeper::NextCommand() const {
  // A member that is not in the list yet cannot publish anything.
  if (versions_.Of(self_) != versions_.speaks())
    return cluster_.Find(self_) && ready_() ? PublishCommand(self_, versions_.speaks()) : "";
  if (replica_.leader() != self_) return "";
  if (!versions_.served()) return NextStepToServe();
  std::vector<NodeId> members;
  for (const membership::Member& member : cluster_.Members()) members.push_back(member.id);
  Version all = versions_.HighestOfAll(members);
  if (MUTATION("version-agreed-by-leader")) all = versions_.speaks().highest;
  return all > versions_.agreed() ? AgreeCommand(all) : "";
}

// Every release applies these commands alike. An older program is refused as a peer, so no member
// that takes part speaks less than what is published for it.
std::string VersionKeeper::NextStepToServe() const {
  if (caught_up_in_ != replica_.term()) return "";
  const Version least = versions_.speaks().oldest_served();
  const bool patient = executor_.Now() < caught_up_at_ + kPublishTimeout;
  const std::vector<membership::Member> members = cluster_.Members();
  Version to = versions_.speaks().highest;
  for (const membership::Member& member : members) {
    const std::optional<Range> speaks = versions_.Of(member.id);
    if ((!speaks || speaks->highest < least) && patient && reaches_(member.id)) return "";
    if (speaks) to = std::min(to, std::max(speaks->highest, least));
  }
  for (const membership::Member& member : members) {
    const std::optional<Range> speaks = versions_.Of(member.id);
    if (!speaks || !speaks->Contains(to)) return PublishCommand(member.id, Presume(speaks, to));
  }
  return AgreeCommand(to);
}

}  // namespace cairn::version
