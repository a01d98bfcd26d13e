// Turns: schedules a replica's work, and knows whether the replica has stopped. All its parts share
// this object.
//
// A replica works once per turn of the event loop. Everything that arrived since its last turn
// becomes one batch, with one write and one frame for each peer.
#pragma once

#include <absl/functional/any_invocable.h>

#include <memory>
#include <optional>
#include <utility>

#include "src/base/check.h"
#include "src/base/lifetime.h"
#include "src/base/log.h"
#include "src/base/status.h"
#include "src/base/types.h"
#include "src/env/executor.h"

namespace cairn::replica {

class Turns {
 public:
  // `run` is the turn's work. `on_end` runs once, when stopped() has just become an error.
  Turns(env::Executor& executor, NodeId self, GroupId group, env::Task run, env::Task on_end)
      : executor_(executor),
        self_(self),
        group_(group),
        next_(executor, std::move(run)),
        on_end_(std::move(on_end)) {}

  // Wraps `f` for completions that others call. It does nothing once the replica is destroyed.
  template <class F>
  auto Guard(F f) const {
    return lifetime_.Guard(std::move(f));
  }

  // Requests another turn at the end of the loop's present one.
  void Request() { next_.Request(); }
  // Requests another turn, after sockets and timers have had theirs.
  void RequestLater() {
    if (posted_) return;
    posted_ = true;
    executor_.Post(Guard([this] {
      posted_ = false;
      Request();
    }));
  }
  bool requested_later() const { return posted_; }

  // When the present turn must stop applying. nullopt: the parts' own limits suffice.
  void Limit(std::optional<env::Time> end) { end_ = end; }
  bool limited() const { return end_.has_value(); }
  bool TimeIsUp() const { return end_ && NowExact() >= *end_; }

  void AtEnd(env::Task task) { executor_.AtTurnEnd(std::move(task)); }
  // Calls `done` with `status` at the turn's end: a completion never runs inside the call that
  // takes it.
  template <class Done>
  void Answer(Done done, Status status) {
    AtEnd([done = std::move(done), status = std::move(status)]() mutable { done(status); });
  }

  // Now is read once a turn. NowExact reads the clock.
  env::Time Now() const { return executor_.Now(); }
  env::Time NowExact() const { return executor_.NowExact(); }

  bool running() const { return stopped_.ok(); }
  const Status& stopped() const { return stopped_; }  // Ok while the replica works
  // Something has failed: this replica no longer serves anybody.
  void Stop(const Status& why) {
    if (!running()) return;
    log::Error("replica stopped: this member serves nobody until it restarts",
               {{"member", self_}, {"reason", why}, {"group", group_.value}});
    End(why);
  }
  // The same without a failure.
  void End(const Status& why) {
    CHECK(!why.ok());
    if (!running()) return;
    stopped_ = why;
    on_end_();
  }

 private:
  env::Executor& executor_;
  const NodeId self_;
  const GroupId group_;
  env::TurnTask next_;
  env::Task on_end_;
  bool posted_ = false;
  std::optional<env::Time> end_;
  Status stopped_;
  Lifetime lifetime_;
};

}  // namespace cairn::replica
