// LockCache: the locks that the session has or wants, and the calls that hold them.
//
// A lock stays until somebody else wants it, or until it has been idle. It is released in steps:
//
// 1. Lingering: after a revocation it still serves calls for a moment, while they keep coming.
// 2. Closing: it serves only the calls that hold it. They end, and the items that used it settle.
// 3. Dropping: the cache has forgotten the records, and the kernel forgets the attributes.
//
// A revoked lock does not wait for its items. Its release names the last one, and shares its commit. The
// records then stay until that item settles, because a grant may overtake the release, and would lack
// the item's change.
//
// A call that waits for a lock keeps only lower ones, so mounts do not deadlock.
//
// The locks of a snapshot's inodes exist only here. They are shared, and keep the cache within its limit.
#pragma once

#include <absl/container/btree_map.h>
#include <absl/container/btree_set.h>
#include <absl/container/node_hash_map.h>
#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <utility>
#include <vector>

#include "src/services/mount/client/calls.h"
#include "src/services/mount/client/journal.h"
#include "src/services/mount/client/link.h"

namespace cairn::mount {

// A link of a ring, which is ordered by the last use.
struct LockRing {
  LockRing* older = this;
  LockRing* newer = this;
};

struct CachedLock : LockRing {
  enum class Step : uint8_t { kOpen, kLingering, kClosing, kDropping };

  LockId id;
  uint64_t grant = 0;
  uint64_t last_item = 0;  // that used it
  env::Time used;
  uint32_t holders = 0;
  uint32_t exclusive_holders = 0;
  uint32_t drop = 0;  // tells this step kDropping from earlier ones
  LockMode mode = LockMode::kNone;
  LockMode wanted = LockMode::kNone;
  LockMode keep = LockMode::kNone;  // after a release that has begun
  Step step = Step::kOpen;
  bool revoked = false;
  bool contended = false;       // it was revoked, and has not been idle since
  bool gone = false;            // the inode does not exist
  bool changed = false;         // since it was last lost
  bool changed_before = false;  // then it is wanted exclusively at once, which saves a commit
  bool locked_before = false;   // the inode's file locks were changed too, and then revoked
  bool awaits_unlock = false;   // it lingers only until programs have no file lock
  bool keeps_records = false;   // although it is lost, until `last_item` settles
};

class LockCache {
 public:
  class Events {
   public:
    // The mode has fallen below kShared. Call `released` once the kernel needs the lock no more.
    virtual void OnLost(LockId id, absl::AnyInvocable<void()> released) = 0;
    virtual void ForgetRecords(LockId id) = 0;
    virtual bool HasFileLocks(Ino ino) const = 0;
    // Takes the place of a LockRequest for an inode of a snapshot.
    virtual void Inspect(Ino ino) = 0;
    virtual bool IsOpen(Ino ino) const = 0;
    virtual bool IsKnownToKernel(Ino ino) const = 0;
    virtual bool MayBeInUse(Ino ino) const = 0;

   protected:
    ~Events() = default;
  };

  LockCache(Context& context, GatewaySession& link, Calls& calls, Journal& journal, Events& events);

  // Makes the call a holder, under a valid lease. False: it has to wait, or has a failure.
  bool Hold(Call& call, LockId id, LockMode mode);
  // Whether the records may answer right now. The caller has checked the lease.
  bool Use(LockId id);
  void LetGo(Call& call);
  // The call has made this item.
  void NoteItem(const Call& call, uint64_t number);
  // The call's item makes this inode.
  void HoldNew(Call& call, Ino ino);

  const CachedLock* Find(LockId id) const;
  // Whether Hold would send a LockRequest.
  bool IsMissing(LockId id, LockMode mode) const;
  void AskAhead(LockId id, LockMode mode);
  // If others keep wanting the directory, the file goes along with it next time, and this returns true.
  bool SetCompanion(Ino directory, Ino file);
  // Releases the lock, except for a pin while that is needed.
  void GiveUp(LockId id);
  // The same for the longest unused one. False: there is none.
  bool GiveUpOldest();
  // The kernel has forgotten the inode.
  void Unpin(Ino ino);
  void KeepWithinLimit();
  bool IsWaiting() const { return !waiters_.empty(); }

  void OnLinked();
  void OnRenewed() { calls_.Wake(awaiting_lease_); }
  void OnSettled();
  void OnGranted(const wire::Granted& granted);
  void OnRevoke(const wire::Revoke& revoke);
  // No call may hold a lock.
  void OnSessionEnded();
  // Lowers idle locks. Call it about once a second.
  void Sweep();

 private:
  struct Waiter {
    CallId call;
    LockMode mode;
  };

  CachedLock& Get(LockId id);
  CachedLock* Lookup(LockId id);
  void Touch(CachedLock& lock);
  void Unlink(CachedLock& lock);
  static CachedLock* Oldest(LockRing& ring);
  void AddHold(Call& call, CachedLock& lock, LockMode mode);
  void EraseIfUnused(CachedLock& lock);
  void RequestLock(CachedLock& lock, LockMode mode);
  void RequestForWaiters(CachedLock& lock);
  void RequestBothParts(Ino ino);
  bool MayReleaseEarly(const CachedLock& lock) const;

  // These may erase the lock.
  void Close(CachedLock& lock, LockMode keep);
  void Linger(CachedLock& lock, env::Time deadline);
  void EndLingering(CachedLock& lock);
  void CloseCompanion(const CachedLock& directory);
  void Advance(CachedLock& lock);
  void Release(CachedLock& lock);
  void SendBatches();

  Context& context_;
  GatewaySession& link_;
  Calls& calls_;
  Journal& journal_;
  Events& events_;

  absl::node_hash_map<LockId, CachedLock> locks_;
  // A lock that is being released is in no ring.
  LockRing exclusive_, shared_, pinned_, of_file_locks_;
  size_t ringed_ = 0;
  uint32_t last_drop_ = 0;

  // Has all locks that are wanted, or will be after their release.
  absl::btree_map<LockId, std::vector<Waiter>> waiters_;
  Waiters awaiting_lease_;
  absl::btree_set<std::pair<uint64_t, LockId>> awaiting_item_;

  std::vector<wire::LockRequest::Lock> lock_requests_;
  std::vector<Ino> inspections_;
  std::vector<wire::Release::Lock> releases_;
  std::vector<wire::Release::Lock> early_releases_;
  uint64_t last_released_item_ = 0;  // of those
  absl::btree_map<LockId, Ino> companions_;
  std::vector<std::pair<Ino, Ino>> offers_;
  env::TurnTask send_batches_;
};

}  // namespace cairn::mount
