#include "src/services/mount/client/file_locking.h"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "src/base/log.h"

namespace cairn::mount {

FileLocking::FileLocking(Context& context, GatewaySession& link, Calls& calls, Journal& journal,
                         LockCache& locks, Cache& cache, CacheGate& gate, Handles& handles)
    : context_(context),
      link_(link),
      calls_(calls),
      journal_(journal),
      locks_(locks),
      cache_(cache),
      gate_(gate),
      handles_(handles) {}

// The store grants no lock of an inode that it does not have yet. So a call first awaits this item.
uint64_t FileLocking::BirthItem(Ino ino) const {
  const CachedLock* content = locks_.Find({ino});
  const bool young = content != nullptr && CreatorOf(ino) == link_.session() &&
                     locks_.Find({ino, LockPart::kFileLocks}) == nullptr;
  return young ? content->last_item : 0;
}

bool FileLocking::FindLiveConflict(Call& call, const FileLocks& locks, const FileLock& lock,
                                   const FileLock** conflict) {
  *conflict = FindConflict(locks, lock);
  if (*conflict == nullptr || (*conflict)->session == link_.session()) return true;
  const SessionId session = (*conflict)->session;
  Probe& probe = probes_[session];
  if (context_.executor.Now() < probe.alive_until) return true;
  call.AwaitHolding(probe.waiters);
  if (std::exchange(probe.asking, true)) return false;
  link_.Ask<wire::Probed>(
      wire::Probe{.session = session}, [this, session](wire::Probed& probed, SharedBytes&) {
        Probe& answered = probes_.at(session);
        answered.asking = false;
        calls_.Wake(answered.waiters);
        if (probed.ended) return cache_.DropFileLocksOf(session);
        answered.alive_until = context_.executor.Now() + link_.cache_timeout() / 2;
      });
  return false;
}

void FileLocking::Get(Request request, HandleId handle, const FileLock& lock) {
  const Handle* opened = handles_.Find(handle);
  const uint64_t birth = opened != nullptr ? BirthItem(opened->ino) : 0;
  calls_.Start(request, [this, handle, birth, wanted = lock](Call& call) mutable {
    const Handle* file = handles_.FindSound(handle);
    if (file == nullptr) return EIO;
    if (IsInSnapshot(file->ino)) {
      context_.kernel.ReplyFileLock(call.request, nullptr);
      return kReplied;
    }
    if (!journal_.IsSettled(call, birth)) return kLacking;
    const FileLocks* locks = cache_.GetFileLocks(call, file->ino, LockMode::kShared);
    wanted.session = link_.session();
    const FileLock* conflict = nullptr;
    if (locks == nullptr || !FindLiveConflict(call, *locks, wanted, &conflict)) return kLacking;
    FileLock shown = conflict != nullptr ? *conflict : FileLock();
    if (shown.session != link_.session()) shown.pid = 0;
    context_.kernel.ReplyFileLock(call.request, conflict != nullptr ? &shown : nullptr);
    return kReplied;
  });
}

void FileLocking::Set(Request request, HandleId handle, const FileLock& lock, Client::Locking how) {
  const Handle* opened = handles_.Find(handle);
  const uint64_t birth = opened != nullptr ? BirthItem(opened->ino) : 0;
  calls_.Start(request, [this, handle, birth, how, wanted = lock, mode = LockMode::kExclusive,
                         passage = std::optional<CacheGate::Passage>()](Call& call) mutable {
    const Handle* file = handles_.FindSound(handle);
    if (file == nullptr) return EIO;
    const Ino ino = file->ino;
    if (passage) return RefreshSize(call, ino, *passage);
    const bool has_locks = owners_.contains({ino, wanted.owner, wanted.flock});
    if (how == Client::Locking::kUnlock && !has_locks) return 0;
    // Nobody gets an exclusive lock there, so shared ones need no record.
    if (IsInSnapshot(ino)) return wanted.exclusive ? ENOLCK : 0;
    if (link_.read_only() && !wire::HasSeventhFormat(link_.space())) return RefuseReader();
    if (how == Client::Locking::kWait) call.signal = Call::Signal::kEndsWait;
    if (!journal_.IsSettled(call, birth)) return kLacking;
    const FileLocks* locks = cache_.GetFileLocks(call, ino, mode);
    if (locks == nullptr) return kLacking;
    wanted.session = link_.session();
    if (how == Client::Locking::kUnlock) return Change(call, ino, wanted, true, handle);

    const FileLock* conflict = nullptr;
    if (!FindLiveConflict(call, *locks, wanted, &conflict)) return kLacking;
    if (conflict == nullptr) {
      mode = LockMode::kExclusive;
      if (const int error = Change(call, ino, wanted, false, handle)) return error;
      return file->direct_io ? RefreshSize(call, ino, passage.emplace()) : 0;
    }
    if (how == Client::Locking::kTry) return EAGAIN;
    // As on Linux, a `flock` that waits gives its old lock up. Otherwise two upgrades deadlock.
    if (wanted.flock && has_locks) {
      if (const int error = Change(call, ino, wanted, true, handle)) return error;
    }
    // From now on it only looks, so that two blocked mounts do not pass the record back and forth.
    mode = LockMode::kShared;
    return call.Await(blocked_[ino]);
  });
}

// A file lock that only this machine knew would let a reader see half of another machine's change.
int FileLocking::RefuseReader() {
  if (!std::exchange(refused_reader_, true)) {
    log::Error(
        "file locks get ENOLCK, because a read-only mount needs format version 7 for them; upgrade "
        "all members, or mount a snapshot");
  }
  return ENOLCK;
}

// The kernel derives the position after an append from its own size, and does not ask first. The
// caller has its file lock by now, so it must not get EINTR.
int FileLocking::RefreshSize(Call& call, Ino ino, CacheGate::Passage& passage) {
  call.signal = Call::Signal::kOnlyFatal;
  return cache_.Get(call, ino) == nullptr ? kLacking : gate_.PassFile(call, ino, passage);
}

int FileLocking::Change(Call& call, Ino ino, const FileLock& lock, bool unlock, HandleId handle) {
  const Item item{context_.executor.UnixNanos(), item::SetFileLock{ino, lock, unlock}};
  if (const int error = cache_.Change(call, item)) return error;
  const Owner owner{ino, lock.owner, lock.flock};
  const auto is_owners = [&](const FileLock& held) {
    return held.session == lock.session && held.owner == lock.owner && held.flock == lock.flock;
  };
  if (!unlock) {
    owners_[owner] = {handle, lock.pid};
  } else if (std::ranges::none_of(cache_.FileLocksOf(ino), is_owners)) {
    owners_.erase(owner);
  }
  WakeBlocked(ino);
  return 0;
}

void FileLocking::Drop(Owner owner, CallId waiter) {
  calls_.Start({}, [this, owner, waiter, handle = owners_.at(owner).handle](Call& call) {
    // The owner's number may have been reused meanwhile.
    if (const auto it = owners_.find(owner); it != owners_.end() && it->second.handle == handle) {
      const FileLock all{.session = link_.session(), .owner = owner.owner, .flock = owner.flock};
      if (Change(call, owner.ino, all, true, handle) == kLacking && call.failure == 0)
        return kLacking;
      owners_.erase(owner);
    }
    calls_.Wake(waiter);
    return 0;
  });
}

void FileLocking::DropOwner(Ino ino, uint64_t owner, CallId waiter) {
  if (HasLocks(ino, owner)) Drop({ino, owner, false}, waiter);
}

void FileLocking::DropHandle(Ino ino, HandleId handle) {
  std::vector<Owner> owners;
  for (auto it = owners_.lower_bound({ino, 0, false}); it != owners_.end() && it->first.ino == ino;
       ++it) {
    if (it->second.handle == handle) owners.push_back(it->first);
  }
  for (const Owner& owner : owners) Drop(owner, 0);
}

void FileLocking::WakeBlocked(Ino ino) {
  if (auto blocked = blocked_.extract(ino)) calls_.Wake(blocked.mapped());
}

void FileLocking::OnSessionEnded() {
  std::set<Ino> inodes;
  for (const auto& [owner, setter] : owners_) inodes.insert(owner.ino);
  const std::map<Ino, std::string> paths = cache_.FindPaths(inodes);
  for (const auto& [owner, setter] : owners_) {
    handles_.OnFileLockLost(setter.handle);
    log::Error("a file lock is lost; all changes fail until its file is closed",
               {{"path", paths.at(owner.ino)}, {"pid", setter.pid}});
  }
  owners_.clear();
  probes_.clear();
}

void FileLocking::Sweep() {
  for (auto& [ino, waiters] : std::exchange(blocked_, {})) calls_.Wake(waiters);
  std::erase_if(probes_, [now = context_.executor.Now()](const auto& probe) {
    return !probe.second.asking && probe.second.alive_until <= now;
  });
}

}  // namespace cairn::mount
