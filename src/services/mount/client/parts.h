// ClientParts: puts the parts of a client together, and has what the requests share.
#pragma once

#include <cerrno>
#include <cstdint>
#include <optional>
#include <set>
#include <string_view>

#include "src/base/bytes.h"
#include "src/services/mount/client/cache.h"
#include "src/services/mount/client/cache_gate.h"
#include "src/services/mount/client/client.h"
#include "src/services/mount/client/file_locking.h"
#include "src/services/mount/client/handles.h"
#include "src/services/mount/client/permissions.h"
#include "src/services/mount/client/quota.h"

namespace cairn::mount {

struct ClientParts final : private GatewaySession::Events, private LockCache::Events {
  enum class Adds : bool { kNothing, kSomething };
  using Replier = absl::AnyInvocable<int(Call&, const Named&)>;

  ClientParts(env::Executor& executor, env::Network& network, Kernel& kernel,
              ClientOptions options);

  void Start(Client::Done started, Client::Done failed);
  void Stop(env::Duration timeout, Client::Done stopped);
  void FinishStop();

  // The site no longer serves, so nothing more can be saved.
  bool IsFencedOut() const { return calls.denial() == EIO; }
  // The errno with which a change is refused now, or 0.
  int Refusal(Adds adds) const;
  // As Cache::Change, with the checks of Refusal and Quota. Afterwards journal.last() is the item's number.
  int Change(Call& call, decltype(Item::change) change, Adds adds, const SharedBytes& data = {});
  // The same. It chooses the owner, the ACLs and the inode's number, which it returns in `ino`.
  int Make(Call& call, item::Make make, uint32_t umask, Ino* ino);
  // Returns 0 once the items up to `number` are durable, or else kLacking or EIO.
  int AwaitDurable(Call& call, uint64_t number);
  // Ends the body of a request that may have made a change: with 0, or with `reply`, which gets `named`.
  // With `dirsync`, that waits until the change is durable. So the attributes must have no timeout.
  int Acknowledge(Call& call, Named named = {}, Replier reply = {});
  // The call must hold a lock, so that there is a session. 0: its numbers are used up.
  Ino NewIno();
  // For a reply that makes a name. The kernel may apply it late, so the attributes get no timeout.
  Named NewName(Ino directory, std::string_view name, Ino ino);
  // For any reply that names the inode. The call holds its lock.
  Named Introduce(Ino ino, CacheGate::Use use);
  // All mounts of this folder of this file system get the same result, and nobody else can predict it.
  uint64_t Sign(uint64_t snapshot, Ino ino) const;

  HandleId OpenHandle(Ino ino);
  void CloseHandle(HandleId id);
  // An inode without a name goes once no mount has a lock on it.
  void GiveUpIfOrphan(Ino ino);
  // The kernel forgets dirty pages whose write has failed, and their program may be gone.
  void OnMappedPagesLost(Ino ino);

  Context context;
  GatewaySession link;
  Calls calls;
  Journal journal;
  LockCache locks;
  Reader reader;
  Cache cache;
  CacheGate gate;
  Permissions permissions;
  Quota quota;
  Handles handles;
  FileLocking file_locking;
  BytesArena arena;  // for the bytes of writes
  RecentStems stems{context.options.recent_stems};
  // To resolve the file handle of a directory, the kernel looks for each ancestor in its parent's listing.
  // These threads are about to look for `.snapshots`, which other listings hide.
  std::multiset<uint32_t> seeking_snapshots;

 private:
  bool OnLinked(uint64_t applied) override;
  void OnRenewed() override;
  bool OnConfirmed(uint64_t number) override;
  void OnGranted(wire::Granted&& granted) override;
  void OnRevoke(const wire::Revoke& revoke) override { locks.OnRevoke(revoke); }
  void OnFlush(uint64_t number) override;
  void OnSessionEnded(std::string_view why) override;
  void OnPause(uint64_t number) override;
  void OnDenied(const wire::Farewell& farewell) override;
  void OnFailed(const Status& why) override;
  bool IsWaiting() const override { return locks.IsWaiting(); }

  void OnLost(LockId id, absl::AnyInvocable<void()> released) override;
  void ForgetRecords(LockId id) override;
  bool HasFileLocks(Ino ino) const override { return file_locking.HasLocks(ino); }
  void Inspect(Ino ino) override;
  bool IsOpen(Ino ino) const override { return gate.IsOpen(ino); }
  bool IsKnownToKernel(Ino ino) const override { return gate.IsKnown(ino); }
  bool MayBeInUse(Ino ino) const override { return gate.MayBeInUse(ino); }

  void OnSettled();
  void Sweep();
  void Drain();
  void LeaveIfDrained();
  // Names the inodes that unconfirmed items change. Returns them, with the directories above them.
  std::set<Ino> LogUnconfirmed() const;

  Client::Done started_, failed_, stopped_;
  std::set<Ino> writing_back_;  // Stop waits for their dirty pages
  bool leaving_ = false;
  bool squashed_ = false;        // on the last link
  uint64_t lost_items_ = 0;      // of sessions that have lost more than file locks
  uint64_t last_ino_ = 0;        // the session's counter
  std::set<Ino> lost_mappings_;  // that were logged since the last sweep
};

}  // namespace cairn::mount
