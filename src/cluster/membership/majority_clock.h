// MajorityClock: the time of day, such that a minority of wrong clocks destroys nothing.
//
// A member asks the voters for their time once a second. Between answers, and after the last one,
// their times advance with its boot clock. Stamp with NowMs, which errs late, and delete by
// ReachedMs, which errs early. So an age is never too high. Use it on its executor's loop.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string_view>
#include <vector>

#include "src/base/types.h"
#include "src/env/timer.h"

namespace cairn::transport {
class Sender;
}

namespace cairn::membership {

class MajorityClock {
 public:
  // The cluster's voters. Empty: they are not known at the moment.
  using Voters = std::function<std::vector<NodeId>()>;

  // The references must outlive it. It does nothing before Start.
  MajorityClock(env::Executor& executor, transport::Sender& sender, NodeId self, Voters voters);
  // For a machine that has nobody to ask. It needs no Start.
  explicit MajorityClock(env::Executor& executor);

  // Further calls do nothing.
  void Start();
  void OnPeerConnected(NodeId peer);
  void OnAnswer(NodeId from, std::string_view payload);
  // Every member answers, whether it has a clock of this kind or not.
  static void Answer(const env::Executor& executor, transport::Sender& sender, NodeId to,
                     std::string_view question);

  // Both times are milliseconds since 1970, and may go back.
  //
  // A time that a majority has not passed, or else the latest that is known. It is this machine's
  // own time if that is within 5 s.
  int64_t NowMs() const;
  // A time that a majority has reached. Nothing while too few clocks are known, or while they leave
  // more than 15 minutes in doubt. Delete nothing then.
  std::optional<int64_t> ReachedMs() const;
  // No other clock is known yet, so NowMs may be wrong. This ends after 2 s of asking, because
  // members of 0.3.0 never answer. It does not begin again when the voters change.
  bool awaits_answers() const;

 private:
  void Tick();
  bool Ask(NodeId peer);
  int64_t BootMs() const;
  // Of the voters whose clocks are known, the earliest first.
  std::vector<int64_t> Times(int64_t own_ms) const;
  size_t majority() const { return voters_.size() / 2 + 1; }

  env::Executor& executor_;
  transport::Sender* const sender_ = nullptr;
  const NodeId self_;
  const Voters find_voters_;
  std::vector<NodeId> voters_;
  std::map<NodeId, int64_t> leads_ms_;  // how far each clock is ahead of our boot clock
  int eager_rounds_left_;
  env::Timer timer_{executor_};
};

}  // namespace cairn::membership
