// Locks: which sessions there are, and which of them may cache what. Waiters are served in order. A
// holder in their way is asked to give up.
//
// A lapsed holder cannot be asked, so a waiter may take that one lock. The session then gets no lease
// until its mount has released the lock too. If an item of its journal needs the lock before that, it
// gets it back. If another session has changed the records meanwhile, the lock still counts as taken,
// because the mount's cache is stale.
#pragma once

#include <cstdint>
#include <optional>

#include "src/services/mount/machine/commands.h"
#include "src/services/mount/machine/conflicts.h"
#include "src/services/mount/machine/metadata.h"
#include "src/services/mount/machine/nodes.h"

namespace cairn::lease {
class Lessor;
}

namespace cairn::mount {

// What a session has mounted. The fields are those of Session.
struct MountRoot {
  Ino ino = kRootIno;
  Ino subtree{};
  uint64_t snapshot = 0;
};

class Locks {
 public:
  Locks(Metadata& metadata, Nodes& nodes, lease::Lessor& lessor)
      : metadata_(metadata), nodes_(nodes), lessor_(lessor) {}

  // ---- Sessions. These must exist, except for Probe.

  // Errors are those of cmd::Attach.
  Result<SessionId> Attach(const cmd::Attach& attach, const MountRoot& root = {});
  void Renew(SessionId id);
  void Lapse(SessionId id);
  void Probe(SessionId id);
  void Evict(SessionId id);
  void End(SessionId id);
  static SessionId OwnerOfLease(int64_t lease);

  // ---- Locks

  void RequestLock(SessionId session, const op::LockRequest& request);
  void Release(SessionId session, const op::Release& release);
  void Take(SessionId session, LockId id);
  void Offer(const op::Offer& offer);
  // For an item. kDone also if the lock was not taken. After kWaits, an event kResend follows.
  enum class Regain : uint8_t { kDone, kWaits, kChanged };
  Regain RegainIfTaken(SessionId session, LockId id);
  std::optional<TakenLock> FindTaken(SessionId session, LockId id);
  // Deletes some of the records that Head::abandoned names.
  void ReapAbandoned();
  static bool Holds(const LockState& lock, SessionId session, LockMode mode);

  // ---- Operators' commands. They get locks through a short session, which they share. If a mount
  // still has a lock, the command fails with OutOfRange, and its sender repeats it.

  Result<SessionId> OperatorSession();
  // Returns whether that session has the exclusive lock now.
  bool Seize(SessionId session, LockId id);
  // True: no mount caches under the lock, so this entry must make its change now.
  // The session keeps no lock that it has got, so it may wait for many without a deadlock.
  bool Vacate(LockId id, Aspects changed = 0);
  void EndOperatorSession();

  // At the end of an entry, before Nodes::Save. Serves the waiters behind sessions that have lapsed
  // or ended.
  void SettleAll();

 private:
  bool MakeRoomForSession();
  void Settle(LockId id, SessionId taker = {});
  // Returns whether all holders are out of the waiter's way.
  bool ClearWay(LockId id, LockState& lock, const Holder& waiter, bool takes);
  void Grant(LockId id, LockState& lock, const Holder& waiter);

  void TakeFrom(Holder& holder, LockId id, LockState& lock);
  void ForgetTaken(SessionId session, LockId id);
  void ReleaseTaken(SessionId session, const op::Release& release, TakenLock taken);
  Regain RequestBack(SessionId session, LockId id);

  Metadata& metadata_;
  Nodes& nodes_;
  lease::Lessor& lessor_;
  bool unsettled_ = false;
};

}  // namespace cairn::mount
