#include "sim/zookeeper/checkers.h"

namespace cairn::sim::zk {

void CheckSession(const Dialogue& dialogue, const Replay& replay, Violations& violations) {
  const bool refused = dialogue.welcome.session == 0;
  const auto found =
      replay.sessions().find(refused ? dialogue.hello.session : dialogue.welcome.session);
  if (found == replay.sessions().end()) {
    return violations.Report("sessions", dialogue.name + ": the log does not have its session");
  }
  const Replay::Session& session = found->second;
  if (refused && dialogue.welcomed < session.ended) {
    violations.Report("sessions", dialogue.name + " is told that its living session has expired");
  }
  const env::Time trusted_until = dialogue.signs_of_life.back() + Trust(dialogue);
  if (!refused && session.expired && session.ended < trusted_until) {
    violations.Report(
        "sessions", fmt::format("{}: its session expires at {} ms, but it may trust it until {} ms",
                                dialogue.name, session.ended.since_start / env::milliseconds(1),
                                trusted_until.since_start / env::milliseconds(1)));
  }
}

}  // namespace cairn::sim::zk
