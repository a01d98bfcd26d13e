#include "src/cluster/member/rehearsal.h"

#include <string>

#include "src/cluster/background/report.h"

namespace cairn::member {
namespace {

// A few are enough, and tests can wait for the cluster to become quiet.
constexpr uint64_t kMaxPuts = 5;

}  // namespace

Rehearsal::Rehearsal(HostView& host, KeyStoreCopy& first) : host_(host), first_(first) {
  timer_.Every(first.election_timeout(), [this] {
    if (first_.versions().Allows(version::kRehearsal)) Act();
  });
}

void Rehearsal::Act() {
  for (const transport::PeerStats& peer : host_.peer_stats()) {
    for (const auto channel : {transport::Channel::kControl, transport::Channel::kBulk})
      host_.sender().Send(peer.peer, channel, transport::Frame{kRehearsalFrame, {}, {}});
  }
  if (first_.replica().leader() == kNobody || puts_ == kMaxPuts) return;
  const std::string command = version::RehearsedPut(
      "rehearsal/" + std::to_string(host_.self().value), std::to_string(++puts_));
  first_.replica().Propose(command, host_.executor().Now() + first_.election_timeout(),
                           background::LogFailure("rehearse an upgrade"));
}

}  // namespace cairn::member
