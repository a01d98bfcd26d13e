#include "src/cluster/member/rehearsal.h"

#include <string>
#include <utility>

#include "src/cluster/version/versions.h"

namespace cairn::member {
namespace {

// A few are enough, and tests can wait for the cluster to become quiet.
constexpr uint64_t kMaxPuts = 5;

}  // namespace

Rehearsal::Rehearsal(env::Executor& executor, replica::Replica& replica, transport::Sender& sender,
                     const version::Versions& versions, NodeId self,
                     std::function<std::vector<NodeId>()> peers, env::Duration interval)
    : executor_(executor),
      replica_(replica),
      sender_(sender),
      versions_(versions),
      self_(self),
      peers_(std::move(peers)),
      interval_(interval) {
  Wait();
}

Rehearsal::~Rehearsal() { executor_.Cancel(timer_); }

void Rehearsal::Wait() {
  timer_ = executor_.Schedule(executor_.Now() + interval_, [this] {
    if (versions_.Allows(version::kRehearsal)) Act();
    Wait();
  });
}

void Rehearsal::Act() {
  for (const NodeId peer : peers_()) {
    sender_.Send(peer, transport::Channel::kControl, transport::Frame{kRehearsalFrame, {}, {}});
    sender_.Send(peer, transport::Channel::kBulk, transport::Frame{kRehearsalFrame, {}, {}});
  }
  if (replica_.leader() == kNobody || puts_ == kMaxPuts) return;
  const std::string command =
      version::RehearsedPut("rehearsal/" + std::to_string(self_.value), std::to_string(++puts_));
  replica_.Propose(command, executor_.Now() + interval_, [](const Result<std::string>&) {});
}

}  // namespace cairn::member
