// Locks: which sessions there are, and which of them may cache what. Waiters are served in order. A
// holder in their way is asked to give up, or is ended if it has lapsed.
#pragma once

#include <cstdint>

#include "src/services/mount/machine/books.h"
#include "src/services/mount/machine/commands.h"
#include "src/services/mount/machine/nodes.h"

namespace cairn::lease {
class Lessor;
}

namespace cairn::mount {

class Locks {
 public:
  Locks(Books& books, Nodes& nodes, lease::Lessor& lessor)
      : books_(books), nodes_(nodes), lessor_(lessor) {}

  // ---- Sessions. These must exist, except for Probe.

  // Errors are those of cmd::Attach.
  Result<SessionId> Attach(const cmd::Attach& attach);
  void Renew(SessionId id);
  void Lapse(SessionId id);
  void Probe(SessionId id);
  void Evict(SessionId id);
  void End(SessionId id);

  // ---- Locks

  void Want(SessionId session, const op::Want& want);
  void Release(SessionId session, const op::Release& release);
  static bool Holds(const LockState& lock, SessionId session, LockMode mode);

  // At the end of an entry, before Nodes::Save. Serves the waiters behind sessions that have lapsed
  // or ended.
  void SettleAll();

 private:
  bool MakeRoomForSession();
  void Settle(LockId id);
  // Returns whether all holders are out of the waiter's way.
  bool ClearWay(LockId id, LockState& lock, const Holder& waiter);

  Books& books_;
  Nodes& nodes_;
  lease::Lessor& lessor_;
  bool unsettled_ = false;
};

}  // namespace cairn::mount
