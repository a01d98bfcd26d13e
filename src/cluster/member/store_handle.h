// StoreHandle: posts work to this member's copy of a store, and brings its result back. It keeps no
// pointer to the copy, which may close at any time. Use it on the main loop.
//
// Each `done` runs once, on the main loop, never inside the call, and at most a moment after the
// deadline. After an error without outcome_unknown(), nothing was done.
#pragma once

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "src/cluster/member/host_view.h"

namespace cairn::member {

class StoreHandle {
 public:
  template <class T>
  using Done = std::function<void(Result<T>)>;

  // `host` outlives it. Without a group, all calls fail.
  StoreHandle(HostView& host, std::optional<GroupId> group) : host_(host), group_(group) {}

  // Runs `work` on the executor of the copy, which may be damaged. It should use only the copy and
  // what it has captured by value. It gives its result to `back`, at once or later.
  template <class T>
  void Post(env::Time deadline, std::function<void(GroupMember&, Done<T> back)> work,
            Done<T> done) const {
    env::Executor& home = host_.executor();
    const auto end = [open = std::make_shared<Done<T>>(std::move(done))](Result<T> result) {
      if (*open) std::exchange(*open, nullptr)(std::move(result));
    };
    GroupMember* const copy = group_ ? host_.Find(*group_) : nullptr;
    if (copy == nullptr) return home.Post([end] { end(DoesNotServe()); });
    // A copy that closes drops its tasks.
    const env::Time late = std::min(deadline, env::Time::Never() - kGrace) + kGrace;
    const env::TimerId timer = home.Schedule(late, [end] { end(NoAnswer()); });
    const auto back = [&home, timer, end](Result<T> made) {
      home.Post([&home, timer, end, result = std::move(made)]() mutable {
        home.Cancel(timer);
        end(std::move(result));
      });
    };
    copy->env().executor.Post([copy, back, run = std::move(work)] { run(*copy, back); });
  }

  // As Replica::Propose, if the copy serves.
  void Propose(std::string command, env::Time deadline, Done<std::string> done) const;
  // Posts `read` once the copy has all that any member acknowledged before this call.
  void Read(env::Time deadline, std::function<Result<std::string>(GroupMember&)> read,
            Done<std::string> done) const;

 private:
  // The work's own error says more, so it gets the time to come back.
  static constexpr env::Duration kGrace = env::milliseconds(100);
  static Status DoesNotServe();
  static Status NoAnswer();

  HostView& host_;
  const std::optional<GroupId> group_;
};

}  // namespace cairn::member
