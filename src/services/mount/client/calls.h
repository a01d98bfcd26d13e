// Calls: the requests in progress. A call's body runs on the cache until it lacks something. It then
// joins a list of waiters, and later runs again from its start. So a body changes nothing before it
// has all that it needs, and it does no harm to wake a call without a reason.
#pragma once

#include <absl/container/btree_map.h>
#include <absl/container/flat_hash_map.h>
#include <absl/container/inlined_vector.h>
#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <memory>
#include <vector>

#include "src/services/mount/client/context.h"
#include "src/services/mount/tree/apply.h"

namespace cairn::mount {

struct CachedLock;

using CallId = uint64_t;
using Waiters = std::vector<CallId>;

// A body returns this, kLacking if the call waits, or the errno for Kernel::Reply.
inline constexpr int kReplied = -2;

struct Call {
  struct Hold {
    CachedLock* lock;
    bool exclusive;
  };
  enum class Signal : uint8_t { kEndsLongWait, kEndsWait, kOnlyFatal };

  // Returns kLacking.
  int Await(Waiters& waiters) const {
    if (waiters.empty() || waiters.back() != id) waiters.push_back(id);
    return kLacking;
  }
  // The same, but the call keeps its locks. The wait must not depend on any lock.
  int AwaitHolding(Waiters& waiters) {
    keeps_below = {Ino(UINT64_MAX)};
    return Await(waiters);
  }

  CallId id = 0;
  Request request{};  // 0: the client's own work
  absl::AnyInvocable<int(Call&)> body;
  absl::AnyInvocable<int(Call&)> sequel{};  // once set, it runs in place of the body
  absl::AnyInvocable<void()> undo{};        // runs if the call fails
  uint64_t last_item = 0;                   // that it has made

  // No lock is released while a call holds it.
  absl::InlinedVector<Hold, 4> holds{};
  LockId keeps_below{};  // the wait that follows this run keeps only the holds below this lock
  int failure = 0;       // turns kLacking into this errno

  Signal signal = Signal::kEndsLongWait;
  bool signalled = false;
  bool woken = false;
  env::Time began{};
};

class Calls {
 public:
  // `let_go` drops the holds of a call from its `keeps_below` on.
  Calls(Context& context, absl::AnyInvocable<void(Call&)> let_go);

  void Start(Request request, absl::AnyInvocable<int(Call&)> body,
             absl::AnyInvocable<void()> undo = {});
  // A waiting call, or null.
  Call* Find(CallId id);
  CallId last_id() const { return last_id_; }

  // Woken calls run at the end of the turn, in this order.
  void Wake(CallId id);
  void Wake(Waiters& waiters);
  // They also lose their holds.
  void WakeAll();

  void Interrupt(Request request, bool fatal);
  // All calls get this errno, now and in future.
  void Refuse(int error);
  bool refusing() const { return refusal_ != 0; }
  // Meanwhile requests get this errno instead of waiting, and 0 ends that. The client's own work waits.
  void SetDenial(int error);
  int denial() const { return denial_; }

 private:
  int Run(Call& call);
  void Finish(Call& call, int result);
  void FinishWaiting(Call& call, int result);
  void RunWoken();

  Context& context_;
  absl::AnyInvocable<void(Call&)> let_go_;
  CallId last_id_ = 0;
  int refusal_ = 0;
  int denial_ = 0;
  absl::btree_map<CallId, std::unique_ptr<Call>> waiting_;
  absl::flat_hash_map<Request, CallId> by_request_;
  Waiters woken_;
  env::TurnTask run_woken_;
};

}  // namespace cairn::mount
