// StoreHandle: posts work from any loop to this member's copy of a store, and brings its result back.
// It keeps no pointer to the copy, which may close at any time.
//
// Each `done` runs once, on the caller's loop, never inside the call, and at most a moment after the
// deadline. After an error without outcome_unknown(), nothing was done. A routine passes
// env::Future::Setter.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>

#include "src/cluster/member/host_view.h"

namespace cairn::member {

class StoreHandle {
 public:
  template <class T>
  using Done = std::function<void(Result<T>)>;
  template <class T>
  using Reader = std::function<Result<T>(StoreCopy&)>;

  // `host` is that of the caller's loop, and outlives it. Without a group, all calls fail.
  StoreHandle(HostView& host, std::optional<GroupId> group) : host_(host), group_(group) {}
  // For the store of a StoreKind::single kind, if the map has it now.
  static StoreHandle OfKind(HostView& host, std::string_view kind);

  // Runs `work` on the executor of the copy, which may be damaged. It must use only that loop's
  // objects and what it has captured by value. It gives its result to `back`, at once or later.
  template <class T>
  void Post(env::Time deadline, std::function<void(StoreCopy&, Done<T> back)> work,
            Done<T> done) const {
    const auto end = [open = std::make_shared<Done<T>>(std::move(done))](Result<T> result) {
      if (*open) std::exchange(*open, nullptr)(std::move(result));
    };
    env::Executor& home = host_.executor();
    // A copy that closes drops its tasks.
    if (deadline < env::Time::Never() - kGrace)
      home.Schedule(deadline + kGrace, [end] { end(NoAnswer()); });
    HostView& there = group_ ? host_.On(host_.LaneOf(*group_)) : host_;
    auto find = [&there, group = group_, run = std::move(work)](const Done<T>& back) mutable {
      StoreCopy* const copy = FindOn(there, group);
      if (copy == nullptr) return back(DoesNotServe());
      copy->env().executor.Post([copy, back, then = std::move(run)] { then(*copy, back); });
    };
    env::Ask<Result<T>>(home, there.executor(), std::move(find), [&home, end](Result<T> made) {
      home.Post([end, result = std::move(made)]() mutable { end(std::move(result)); });
    });
  }

  // As Replica::Propose, if the copy serves.
  void Propose(std::string command, env::Time deadline, Done<std::string> done) const;

  // Posts `read` once the copy has all that any member acknowledged before this call.
  template <class T = std::string>
  void Read(env::Time deadline, std::type_identity_t<Reader<T>> read,
            std::type_identity_t<Done<T>> done) const {
    auto work = [deadline, run = std::move(read)](StoreCopy& copy, const Done<T>& back) {
      if (!copy.serves()) return back(DoesNotServe());
      copy.replica().ReadIndex(deadline, [&copy, run, back](const Status& fresh) {
        back(fresh.ok() ? run(copy) : Result<T>(fresh));
      });
    };
    Post<T>(deadline, std::move(work), std::move(done));
  }

 private:
  // The work's own error says more, so it gets the time to come back.
  static constexpr env::Duration kGrace = env::milliseconds(100);
  static StoreCopy* FindOn(HostView& there, std::optional<GroupId> group);
  static Status DoesNotServe();
  static Status NoAnswer();

  HostView& host_;
  const std::optional<GroupId> group_;
};

}  // namespace cairn::member
