// CopyRoutines: runs a routine beside this member's copy of a file system, for a caller on any loop.
// A copy that closes cancels its routines, so they may keep references to it while they wait.
#pragma once

#include <absl/functional/function_ref.h>

#include <deque>
#include <functional>
#include <list>
#include <string>
#include <string_view>
#include <utility>

#include "src/cluster/member/host_view.h"

namespace cairn::mount {

class CopyRoutines {
 public:
  // It runs on the copy's loop, and goes on if its caller is cancelled. So it must own what it uses.
  template <class T>
  using Work = std::function<env::Routine<Result<T>>(member::HostView&, member::StoreCopy&)>;
  struct Target {
    GroupId group;
    env::Time deadline;   // for the work to begin
    std::string removed;  // the message of NotFound, if the map lacks the file system
  };

  // `host` must outlive it, but no further turn.
  explicit CopyRoutines(member::HostView& host);

  // Begins `work` once the copy has all that any member acknowledged before this call. `from` is the
  // caller's view. If the copy closes before the work has ended, the error has outcome_unknown().
  template <class T>
  env::Routine<Result<T>> Run(member::HostView& from, Target target, Work<T> work) {
    const env::Future<Result<T>> ended;
    const env::Reply<Result<T>> reply = [&home = from.executor(),
                                         set = ended.Setter()](Result<T> result) {
      home.Post([set, made = std::move(result)]() mutable { set(std::move(made)); });
    };
    const Errand errand{std::bind_front(Answer<T>, std::move(work), reply), reply};
    const Status begun = co_await Begin(from, target, errand);
    if (!begun.ok()) co_return begun;
    co_return co_await ended;
  }

 private:
  struct Errand {
    std::function<env::Routine<>(member::HostView&, member::StoreCopy&)> run;
    std::function<void(const Status&)> fail;
  };
  class Loop final : private member::GroupObserver {
   public:
    explicit Loop(member::HostView& host) : host_(host) { host_.AddObserver(this); }
    ~Loop() { host_.RemoveObserver(this); }

    void Start(member::StoreCopy& copy, const Errand& errand);

   private:
    struct Running {
      GroupId group;
      env::Routine<> routine;
      std::function<void(const Status&)> fail;
    };

    void OnOpened(member::StoreCopy&) override {}
    void OnClosing(member::StoreCopy& copy) override;

    member::HostView& host_;
    std::list<Running> running_;
  };

  template <class T>
  static env::Routine<> Answer(Work<T> work, env::Reply<Result<T>> reply, member::HostView& host,
                               member::StoreCopy& copy) {
    const env::Routine<Result<T>> routine = work(host, copy);
    Result<T> result = co_await routine;
    reply(std::move(result));
  }
  env::Routine<Status> Begin(member::HostView& from, const Target& target, const Errand& errand);

  std::deque<Loop> loops_;  // by env::Lane
};

// ---- For the routines of operators' calls

inline constexpr env::Duration kRoutinePollInterval = env::milliseconds(20);
// An answer needs this long to reach its client.
inline constexpr env::Duration kAnswerMargin = env::milliseconds(200);

// Null: the map has no such file system.
const placement::StoreRecord* FindFileSystem(const member::HostView& host, std::string_view name);
std::string NoSuchFileSystem(std::string_view name);
// False: it has given up, shortly before the deadline.
env::Routine<bool> PollUntil(env::Executor& executor, env::Time deadline,
                             absl::FunctionRef<bool()> holds);
// As StoreAdmin::Refresh. Each error is Unavailable.
env::Routine<Status> RefreshMap(member::HostView& host, env::Time deadline);

}  // namespace cairn::mount
