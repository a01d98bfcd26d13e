#include "src/services/mount/client/locks.h"

#include <algorithm>
#include <cerrno>

#include "src/base/mutation.h"

namespace cairn::mount {
namespace {

// A release for which nobody waits has this long to share a commit.
constexpr env::Duration kIdleReleaseDelay = env::milliseconds(50);

// Writers that take turns keep the lock longer, because each turn costs them two commits.
int HoldFactor(const CachedLock& lock) {
  return lock.mode == LockMode::kExclusive && lock.changed_before ? 4 : 1;
}

}  // namespace

LockCache::LockCache(Context& context, GatewaySession& link, Calls& calls, Journal& journal,
                     Events& events)
    : context_(context),
      link_(link),
      calls_(calls),
      journal_(journal),
      events_(events),
      send_batches_(context.executor, [this] { SendBatches(); }) {}

// ---- The table ----

CachedLock& LockCache::Get(LockId id) {
  CachedLock& lock = locks_[id];
  lock.id = id;
  return lock;
}

CachedLock* LockCache::Lookup(LockId id) {
  const auto it = locks_.find(id);
  return it == locks_.end() ? nullptr : &it->second;
}

const CachedLock* LockCache::Find(LockId id) const {
  const auto it = locks_.find(id);
  return it == locks_.end() ? nullptr : &it->second;
}

void LockCache::Unlink(CachedLock& lock) {
  if (lock.newer == &lock) return;
  lock.older->newer = lock.newer;
  lock.newer->older = lock.older;
  lock.older = lock.newer = &lock;
  --ringed_;
}

void LockCache::Touch(CachedLock& lock) {
  lock.used = context_.executor.Now();
  Unlink(lock);
  if (lock.step != CachedLock::Step::kOpen || lock.mode == LockMode::kNone) return;
  LockRing& ring = lock.id.part == LockPart::kFileLocks ? of_file_locks_
                   : lock.mode == LockMode::kExclusive  ? exclusive_
                   : lock.mode == LockMode::kShared     ? shared_
                                                        : pinned_;
  lock.older = ring.older;
  lock.newer = &ring;
  ring.older = ring.older->newer = &lock;
  ++ringed_;
}

CachedLock* LockCache::Oldest(LockRing& ring) {
  return ring.newer == &ring ? nullptr : static_cast<CachedLock*>(ring.newer);
}

void LockCache::EraseIfUnused(CachedLock& lock) {
  if (lock.mode == LockMode::kNone && lock.step == CachedLock::Step::kOpen && lock.holders == 0 &&
      !lock.keeps_records && !waiters_.contains(lock.id)) {
    locks_.erase(LockId(lock.id));
  }
}

// ---- Holders ----

void LockCache::AddHold(Call& call, CachedLock& lock, LockMode mode) {
  auto hold = std::find_if(call.holds.begin(), call.holds.end(),
                           [&](const Call::Hold& h) { return h.lock == &lock; });
  if (hold == call.holds.end()) {
    hold = call.holds.insert(hold, {&lock, false});
    ++lock.holders;
  }
  if (mode == LockMode::kExclusive && !std::exchange(hold->exclusive, true))
    ++lock.exclusive_holders;
}

bool LockCache::Hold(Call& call, LockId id, LockMode mode) {
  if (mode == LockMode::kExclusive && IsInSnapshot(id.ino)) {
    call.failure = EROFS;
    return false;
  }
  if (!link_.HasLease()) {
    call.Await(awaiting_lease_);
    return false;
  }
  CachedLock& lock = Get(id);
  if (lock.gone) {
    call.failure = ESTALE;
    return false;
  }
  const auto is_held = [&](const Call::Hold& hold) {
    return hold.lock == &lock && (hold.exclusive || mode == LockMode::kShared);
  };
  if (lock.mode >= mode && (lock.step != CachedLock::Step::kClosing || lock.keep >= mode ||
                            std::any_of(call.holds.begin(), call.holds.end(), is_held))) {
    AddHold(call, lock, mode);
    Touch(lock);
    return true;
  }
  call.keeps_below = MUTATION("mount-locks-out-of-order") ? LockId{Ino(UINT64_MAX)} : id;
  waiters_[id].push_back({call.id, mode});
  RequestBothParts(id.ino);
  RequestLock(lock, mode);
  return false;
}

bool LockCache::Use(LockId id) {
  CachedLock* lock = Lookup(id);
  if (lock == nullptr || lock->mode < LockMode::kShared || lock->step != CachedLock::Step::kOpen)
    return false;
  Touch(*lock);
  return true;
}

void LockCache::LetGo(Call& call) {
  for (size_t i = call.holds.size(); i-- > 0;) {
    const auto [lock, exclusive] = call.holds[i];
    if (lock->id < call.keeps_below) continue;
    call.holds.erase(call.holds.begin() + static_cast<ptrdiff_t>(i));
    --lock->holders;
    if (exclusive) --lock->exclusive_holders;
    if (lock->step == CachedLock::Step::kClosing) {
      Advance(*lock);
    } else if (lock->awaits_unlock && !events_.HasFileLocks(lock->id.ino)) {
      EndLingering(*lock);
    } else {
      EraseIfUnused(*lock);
    }
  }
}

void LockCache::NoteItem(const Call& call, uint64_t number) {
  for (const Call::Hold& hold : call.holds) {
    hold.lock->last_item = number;
    hold.lock->changed = hold.lock->changed || hold.exclusive;
  }
}

void LockCache::HoldNew(Call& call, Ino ino) {
  CachedLock& lock = Get({ino});
  lock.mode = LockMode::kExclusive;
  lock.grant = kBirthGrant;
  lock.gone = false;  // a forged file handle may have asked for this number
  AddHold(call, lock, lock.mode);
  Touch(lock);
}

// ---- Lock requests ----

bool LockCache::IsMissing(LockId id, LockMode mode) const {
  const CachedLock* lock = Find(id);
  return lock == nullptr || (std::max(lock->mode, lock->wanted) < mode && !lock->gone &&
                             lock->step == CachedLock::Step::kOpen);
}

void LockCache::AskAhead(LockId id, LockMode mode) {
  if (IsMissing(id, mode)) RequestLock(Get(id), mode);
}

void LockCache::RequestLock(CachedLock& lock, LockMode mode) {
  // A LockRequest follows the Release, so that it cannot undo it.
  if (lock.step != CachedLock::Step::kOpen || lock.wanted >= mode) return;
  lock.wanted = lock.changed_before ? LockMode::kExclusive : mode;
  waiters_.try_emplace(lock.id);
  send_batches_.Request();
  if (context_.snapshot_inodes.IsFrozen(lock.id.ino)) return inspections_.push_back(lock.id.ino);
  lock_requests_.push_back({lock.id, lock.wanted});
  ++context_.stats.lock_requests;
}

// Programs that take turns at writing under a file lock need both locks, so one commit asks for both.
// The content comes first, so that its holder has that revocation when it gives the file locks up.
void LockCache::RequestBothParts(Ino ino) {
  const CachedLock* content = Find({ino});
  if (content == nullptr || !content->changed_before || !content->locked_before) return;
  AskAhead({ino}, LockMode::kExclusive);
  AskAhead({ino, LockPart::kFileLocks}, LockMode::kExclusive);
}

void LockCache::RequestForWaiters(CachedLock& lock) {
  const auto it = waiters_.find(lock.id);
  if (it == waiters_.end()) return;
  LockMode mode = LockMode::kNone;
  for (const Waiter& waiter : it->second)
    if (calls_.Find(waiter.call) != nullptr) mode = std::max(mode, waiter.mode);
  if (mode != LockMode::kNone) return RequestLock(lock, mode);
  if (lock.wanted == LockMode::kNone) waiters_.erase(it);
}

void LockCache::OnLinked() {
  lock_requests_.clear();
  for (const auto& [id, waiters] : waiters_)
    if (const LockMode mode = Find(id)->wanted;
        mode != LockMode::kNone && !context_.snapshot_inodes.IsFrozen(id.ino))
      lock_requests_.push_back({id, mode});
  send_batches_.Request();
}

void LockCache::OnGranted(const wire::Granted& granted) {
  CachedLock& lock = Get(granted.id);
  if (granted.gone) {
    lock.gone = lock.mode < LockMode::kShared;
    lock.wanted = LockMode::kNone;
  } else {
    lock.mode = std::max(lock.mode, granted.mode);
    lock.grant = granted.grant;
    lock.keeps_records = false;
    if (lock.wanted <= lock.mode) lock.wanted = LockMode::kNone;
    if (lock.step == CachedLock::Step::kDropping) lock.step = CachedLock::Step::kOpen;
    Touch(lock);
  }
  // The waiters become holders now, so that a revocation right behind the grant lets them finish.
  if (const auto it = waiters_.find(lock.id); it != waiters_.end()) {
    std::erase_if(it->second, [&](const Waiter& waiter) {
      if (waiter.mode > lock.mode && !lock.gone) return false;
      if (Call* call = calls_.Find(waiter.call)) AddHold(*call, lock, waiter.mode);
      calls_.Wake(waiter.call);
      return true;
    });
  }
  RequestForWaiters(lock);
  EraseIfUnused(lock);
}

// ---- Releases ----

// A companion is not revoked, so it waits for its items, and its directory must not go before it.
bool LockCache::MayReleaseEarly(const CachedLock& lock) const {
  return lock.revoked && !companions_.contains(lock.id) && wire::HasSeventhFormat(link_.space());
}

void LockCache::OnRevoke(const wire::Revoke& revoke) {
  ++context_.stats.revocations;
  CachedLock& lock = Get(revoke.id);
  if (revoke.grant < lock.grant) return;
  lock.grant = revoke.grant;
  lock.revoked = lock.contended = true;
  if (lock.step == CachedLock::Step::kDropping) return;
  if (lock.step == CachedLock::Step::kOpen && lock.mode <= revoke.keep) return Release(lock);
  const bool may_be_waiting = lock.step == CachedLock::Step::kClosing;
  if (lock.last_item > journal_.settled() && (may_be_waiting || !MayReleaseEarly(lock)))
    journal_.SendSoon();
  if (lock.step != CachedLock::Step::kOpen) {
    lock.keep = std::min(lock.keep, revoke.keep);
    return;
  }
  Unlink(lock);
  lock.keep = revoke.keep;
  lock.step = CachedLock::Step::kLingering;
  Linger(lock, context_.executor.Now() + HoldFactor(lock) * context_.options.hold);
}

bool LockCache::SetCompanion(Ino directory, Ino file) {
  if (!Find({directory})->contended) return false;
  companions_[{directory}] = file;
  return true;
}

// It goes first, so its release is not later than the directory's.
void LockCache::CloseCompanion(const CachedLock& directory) {
  const auto it = companions_.find(directory.id);
  if (it == companions_.end() || events_.IsOpen(it->second)) return;
  CachedLock* file = Lookup({it->second});
  if (file != nullptr && file->step == CachedLock::Step::kOpen && file->mode > directory.keep)
    Close(*file, directory.keep);
}

void LockCache::Linger(CachedLock& lock, env::Time deadline) {
  // A writer that waits in `close` or `fsync` is not idle.
  const bool saving = lock.changed_before && journal_.IsOnItsWay(lock.last_item);
  if (saving) awaiting_item_.emplace(lock.last_item, lock.id);
  const env::Time now = context_.executor.Now(),
                  used = lock.holders > 0 || saving ? now : lock.used;
  const env::Duration rest =
      std::min(deadline, used + HoldFactor(lock) * context_.options.hold_gap) - now;
  if (rest <= env::Duration(0)) {
    // In the middle of a busy program's turn, the other mount would only find the file locked.
    const bool in_turn = lock.id.part == LockPart::kFileLocks && now >= deadline &&
                         events_.HasFileLocks(lock.id.ino);
    if (!in_turn || std::exchange(lock.awaits_unlock, true)) return EndLingering(lock);
    return Linger(lock, now + context_.options.hold);
  }
  context_.After(rest, [this, id = lock.id, deadline] {
    CachedLock* later = Lookup(id);
    if (later != nullptr && later->step == CachedLock::Step::kLingering) Linger(*later, deadline);
  });
}

void LockCache::EndLingering(CachedLock& lock) {
  CloseCompanion(lock);
  // The file locks say that this mount's turn is over, so the content need not linger either.
  if (lock.id.part == LockPart::kFileLocks && !events_.HasFileLocks(lock.id.ino)) {
    CachedLock* content = Lookup({lock.id.ino});
    if (content != nullptr && content->step == CachedLock::Step::kLingering)
      Close(*content, content->keep);
  }
  Close(lock, lock.keep);
}

void LockCache::Close(CachedLock& lock, LockMode keep) {
  Unlink(lock);
  lock.awaits_unlock = false;
  lock.keep = keep;
  lock.step = CachedLock::Step::kClosing;
  Advance(lock);
}

void LockCache::Advance(CachedLock& lock) {
  if ((lock.keep == LockMode::kShared ? lock.exclusive_holders : lock.holders) > 0) return;
  const bool unsettled = lock.last_item > journal_.settled();
  if (unsettled) awaiting_item_.emplace(lock.last_item, lock.id);
  if (unsettled && !MayReleaseEarly(lock)) {
    if (lock.revoked) journal_.SendSoon();
    return;
  }
  const Ino ino = lock.id.ino;
  const bool lost = lock.mode >= LockMode::kShared && lock.keep < LockMode::kShared;
  // A call that held the lock may have opened the file since the release began.
  if (lock.id.part == LockPart::kContent && events_.IsOpen(ino))
    lock.keep = std::max(lock.keep, LockMode::kPin);
  lock.mode = std::min(lock.mode, lock.keep);
  if (lock.mode == LockMode::kPin) {
    // The kernel may be about to open an inode that it has just looked up.
    const bool recent = context_.executor.Now() - lock.used < context_.options.pin;
    const bool needed =
        events_.IsOpen(ino) || events_.MayBeInUse(ino) || (recent && events_.IsKnownToKernel(ino));
    if (!needed || lock.id.part == LockPart::kFileLocks) lock.mode = LockMode::kNone;
  }
  if (!lost) return Release(lock);
  lock.changed_before = std::exchange(lock.changed, false) && lock.revoked;
  if (CachedLock* content = lock.id.part == LockPart::kFileLocks ? Lookup({ino}) : nullptr)
    content->locked_before = lock.changed_before;
  lock.step = CachedLock::Step::kDropping;
  lock.keeps_records = unsettled && !MUTATION("mount-records-go-before-items");
  if (!lock.keeps_records) events_.ForgetRecords(lock.id);
  events_.OnLost(lock.id, [this, id = lock.id, drop = lock.drop = ++last_drop_] {
    CachedLock* later = Lookup(id);
    if (later != nullptr && later->step == CachedLock::Step::kDropping && later->drop == drop)
      Release(*later);
  });
}

void LockCache::Release(CachedLock& lock) {
  if (context_.snapshot_inodes.IsFrozen(lock.id.ino)) {
    // The cluster knows nothing of this lock.
  } else if (lock.last_item > journal_.settled() && wire::HasSeventhFormat(link_.space()) &&
             !MUTATION("mount-early-release")) {
    early_releases_.push_back({lock.id, lock.grant, lock.mode});
    last_released_item_ = std::max(last_released_item_, lock.last_item);
  } else {
    releases_.push_back({lock.id, lock.grant, lock.mode});
  }
  if (const auto companion = companions_.extract(lock.id);
      companion && lock.revoked && offers_.size() < wire::kMaxLocksPerFrame)
    offers_.emplace_back(lock.id.ino, companion.mapped());
  const CachedLock* content = lock.id.part == LockPart::kFileLocks ? Find({lock.id.ino}) : nullptr;
  if (lock.revoked && content != nullptr && content->revoked &&
      content->step == CachedLock::Step::kDropping) {
    // That release follows in a moment, and takes this one along.
    context_.After(context_.options.hold, [this] { send_batches_.Request(); });
  } else if (lock.revoked) {
    send_batches_.Request();
  } else if (releases_.size() == 1) {
    context_.After(kIdleReleaseDelay, [this] { send_batches_.Request(); });
  }
  lock.step = CachedLock::Step::kOpen;
  lock.revoked = false;
  Touch(lock);
  RequestForWaiters(lock);
  if (waiters_.contains({lock.id.ino, LockPart::kFileLocks})) RequestBothParts(lock.id.ino);
  EraseIfUnused(lock);
}

void LockCache::OnSettled() {
  while (!awaiting_item_.empty() && awaiting_item_.begin()->first <= journal_.settled()) {
    CachedLock* lock = Lookup(awaiting_item_.begin()->second);
    awaiting_item_.erase(awaiting_item_.begin());
    if (lock == nullptr) continue;
    if (lock->step == CachedLock::Step::kLingering) Touch(*lock);
    if (lock->last_item <= journal_.settled() && std::exchange(lock->keeps_records, false))
      events_.ForgetRecords(lock->id);
    lock->step == CachedLock::Step::kClosing ? Advance(*lock) : EraseIfUnused(*lock);
  }
}

void LockCache::SendBatches() {
  for (const Ino ino : std::exchange(inspections_, {})) events_.Inspect(ino);
  const auto in_frames = [](auto& all, auto send) {
    for (auto from = all.begin(); from != all.end();) {
      const auto to = from + std::min<ptrdiff_t>(all.end() - from, wire::kMaxLocksPerFrame);
      send(std::vector(from, to));
      from = to;
    }
    all.clear();
  };
  const auto release = [this](auto locks, uint64_t after) {
    link_.Ask<wire::Released>(
        wire::Release{
            .locks = std::move(locks), .offers = std::exchange(offers_, {}), .after = after},
        [](auto&...) {});
  };
  const uint64_t after = journal_.NumberInFrames(std::exchange(last_released_item_, 0));
  in_frames(releases_, [&](auto locks) { release(std::move(locks), 0); });
  in_frames(early_releases_, [&](auto locks) { release(std::move(locks), after); });
  in_frames(lock_requests_,
            [this](auto locks) { link_.Send(wire::LockRequest{std::move(locks)}); });
  // The gateway proposes items at once, so they leave last.
  if (after != 0) journal_.SendSoon();
}

void LockCache::GiveUp(LockId id) {
  CachedLock* lock = Lookup(id);
  if (lock == nullptr || lock->mode == LockMode::kNone) return;
  if (lock->step == CachedLock::Step::kOpen) return Close(*lock, LockMode::kPin);
  lock->keep = std::min(lock->keep, LockMode::kPin);
}

void LockCache::Unpin(Ino ino) {
  CachedLock* lock = Lookup({ino});
  if (lock != nullptr && lock->mode == LockMode::kPin && lock->step == CachedLock::Step::kOpen &&
      lock->wanted == LockMode::kNone)
    Close(*lock, LockMode::kNone);
}

bool LockCache::GiveUpOldest() {
  CachedLock* oldest = Oldest(shared_);
  CachedLock* other = Oldest(exclusive_);
  if (oldest == nullptr || (other != nullptr && other->used < oldest->used)) oldest = other;
  if (oldest == nullptr) return false;
  // A pin would count towards the limit too. Without one, only a race with a remote unlink is lost.
  Close(*oldest, events_.IsOpen(oldest->id.ino) ? LockMode::kPin : LockMode::kNone);
  return true;
}

void LockCache::KeepWithinLimit() {
  // Some more than needed, so that their releases share a commit.
  if (ringed_ <= context_.options.max_locks) return;
  const size_t target = context_.options.max_locks - context_.options.max_locks / 512;
  while (ringed_ > target && GiveUpOldest()) {
  }
}

void LockCache::Sweep() {
  const env::Time now = context_.executor.Now();
  const auto lower = [&](LockRing& ring, env::Duration idle, LockMode keep) {
    for (CachedLock* lock = nullptr; (lock = Oldest(ring)) != nullptr && now - lock->used > idle;) {
      const Ino ino = lock->id.ino;
      lock->contended = false;
      if (lock->mode == LockMode::kPin && events_.IsOpen(ino)) {
        Touch(*lock);
      } else if (lock->mode == LockMode::kPin && events_.MayBeInUse(ino) &&
                 ringed_ <= context_.options.max_locks) {
        if (context_.kernel.CanPrune()) context_.kernel.Prune(ino);
        Touch(*lock);
      } else {
        Close(*lock, keep);
      }
    }
  };
  lower(exclusive_, context_.options.exclusive_idle, LockMode::kShared);
  lower(of_file_locks_, context_.options.exclusive_idle, LockMode::kNone);
  lower(pinned_, context_.options.pin, LockMode::kNone);
  // If this mount died with that lock, the removal of a snapshot would wait for its lease.
  const CachedLock* snapshots = Find({wire::kSnapshotsIno});
  if (snapshots != nullptr && snapshots->mode == LockMode::kShared &&
      now - snapshots->used > context_.options.exclusive_idle)
    GiveUp({wire::kSnapshotsIno});
}

void LockCache::OnSessionEnded() {
  std::vector<LockId> lost;
  for (auto& [id, lock] : locks_) {
    CHECK_EQ(lock.holders, 0u);
    Unlink(lock);
    if (lock.mode >= LockMode::kShared || lock.keeps_records) lost.push_back(id);
  }
  locks_.clear();
  waiters_.clear();
  awaiting_item_.clear();
  lock_requests_.clear();
  inspections_.clear();
  releases_.clear();
  early_releases_.clear();
  companions_.clear();
  offers_.clear();
  std::sort(lost.begin(), lost.end());
  for (const LockId id : lost) {
    events_.ForgetRecords(id);
    events_.OnLost(id, [] {});
  }
}

}  // namespace cairn::mount
