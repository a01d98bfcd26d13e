// FileLocking: `fcntl` and `flock`. An inode's file locks are a record under a lock of its own, so
// a mount that is alone sets them in its cache. A blocked call tries again when that record changes
// hands. It also asks now and then whether the holder's session has ended.
#pragma once

#include <absl/container/btree_map.h>

#include <cstdint>
#include <map>
#include <vector>

#include "src/services/mount/client/cache.h"
#include "src/services/mount/client/cache_gate.h"
#include "src/services/mount/client/client.h"
#include "src/services/mount/client/handles.h"

namespace cairn::mount {

class FileLocking {
 public:
  FileLocking(Context& context, GatewaySession& link, Calls& calls, Journal& journal,
              LockCache& locks, Cache& cache, CacheGate& gate, Handles& handles);

  void Get(Request request, HandleId handle, const FileLock& lock);
  void Set(Request request, HandleId handle, const FileLock& lock, Client::Locking how);

  // Whether the owner may have `fcntl` locks on the file.
  bool HasLocks(Ino ino, uint64_t owner) const { return owners_.contains({ino, owner, false}); }
  bool HasLocks(Ino ino) const {
    const auto first = owners_.lower_bound({ino, 0, false});
    return first != owners_.end() && first->first.ino == ino;
  }
  // These two work in the background. `waiter` is woken once the locks are gone.
  void DropOwner(Ino ino, uint64_t owner, CallId waiter);
  void DropHandle(Ino ino, HandleId handle);

  void OnLost(Ino ino) { WakeBlocked(ino); }
  // Call it while the cache still has the paths.
  void OnSessionEnded();
  void Sweep();

 private:
  struct Owner {
    Ino ino;
    uint64_t owner;
    bool flock;
    friend auto operator<=>(const Owner&, const Owner&) = default;
  };
  // Of an owner's last lock.
  struct Setter {
    HandleId handle;
    uint32_t pid = 0;
  };
  struct Probe {
    bool asking = false;
    env::Time alive_until;
    Waiters waiters;
  };

  uint64_t BirthItem(Ino ino) const;
  // Finds a conflict with a session that still exists. False: the call waits.
  bool FindLiveConflict(Call& call, const FileLocks& locks, const FileLock& lock,
                        const FileLock** conflict);
  int Change(Call& call, Ino ino, const FileLock& lock, bool unlock, HandleId handle);
  int RefuseReader();
  int RefreshSize(Call& call, Ino ino, CacheGate::Passage& passage);
  void Drop(Owner owner, CallId waiter);
  void WakeBlocked(Ino ino);

  Context& context_;
  GatewaySession& link_;
  Calls& calls_;
  Journal& journal_;
  LockCache& locks_;
  Cache& cache_;
  CacheGate& gate_;
  Handles& handles_;

  absl::btree_map<Owner, Setter> owners_;  // those with locks
  absl::btree_map<Ino, Waiters> blocked_;
  std::map<SessionId, Probe> probes_;
  bool refused_reader_ = false;  // that is logged once
};

}  // namespace cairn::mount
