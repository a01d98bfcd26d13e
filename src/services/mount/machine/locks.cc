#include "src/services/mount/machine/locks.h"

#include <algorithm>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "src/base/mutation.h"
#include "src/base/probe.h"
#include "src/services/mount/machine/old_rules.h"
#include "src/store/lease/lessor.h"

namespace cairn::mount {
namespace {

// Inodes' numbers have room for so many. Mounts use their highest bit for snapshots.
constexpr uint64_t kMaxSessionNumber = (uint64_t{1} << (63 - kInoCounterBits)) - 1;

// Members keep them in memory.
constexpr size_t kMaxSessions = 16384;

// The entry that ends a session deletes up to so many records of taken locks, and leaves a larger
// number to cmd::Reap.
constexpr uint64_t kTakenLocksPerEnd = 16384;
constexpr size_t kTakenLocksPerReap = 1024;

// A command that is not repeated holds mounts up for this long.
constexpr uint32_t kOperatorLeaseSeconds = 2;

// A few milliseconds of work.
constexpr size_t kLocksWantedBackAtOnce = 256;

// A returning session's lease has a number that no gateway renews. So a mount whose lease is renewed
// has all the locks that it believes in, however far its gateway lags.
constexpr int64_t kReturningLeases = int64_t{1} << 32;

int64_t LeaseOf(SessionId id, const Session& session) {
  return static_cast<int64_t>(id.value) + (session.returning ? kReturningLeases : 0);
}

// A session whose journal waits for a lock keeps only lower ones, as a call does. It has no lease.
bool Yields(const Session& session, LockId id) {
  return session.lapsed || (session.awaited && *session.awaited < id);
}

void AddWaiter(LockState& lock, const Holder& waiter) {
  const auto waiting = std::ranges::find(lock.waiters, waiter.session, &Holder::session);
  if (waiting == lock.waiters.end()) return lock.waiters.push_back(waiter);
  waiting->mode = std::max(waiting->mode, waiter.mode);
}

}  // namespace

Result<SessionId> Locks::Attach(const cmd::Attach& attach, const MountRoot& root) {
  Head& head = metadata_.head();
  const auto refuse = [](StatusCode code, const char* why) {
    return Status(code, Reason::kOther, why);
  };
  if (head.cluster != attach.cluster) {
    return refuse(StatusCode::kUnavailable, "the file system is not open yet; see `cairn fs ls`");
  }
  if (attach.life != 0 && attach.life != head.life) {
    return refuse(StatusCode::kNotFound,
                  "the file system was restored or recovered; mount it again");
  }
  SessionId id = attach.session;
  if (id == SessionId()) {
    if (head.last_session >= kMaxSessionNumber || !MakeRoomForSession()) {
      return refuse(StatusCode::kResourceExhausted, "the file system has too many sessions");
    }
    id = SessionId(++head.last_session);
    Session& begun = metadata_.ChangeSession(id);
    begun.lapsed = true;
    begun.flushed = head.flushes;
    begun.root = root.ino;
    begun.subtree = root.subtree;
    begun.snapshot = root.snapshot;
  }
  const auto found = metadata_.sessions().find(id);
  if (found == metadata_.sessions().end() || found->second.evicted) {
    return refuse(StatusCode::kAborted, "the session has ended");
  }
  // Without users a session has none, and it outlasts their being switched on or off.
  const std::string& owner = found->second.user;
  if ((!owner.empty() && !attach.user.empty() && owner != attach.user) ||
      found->second.root != root.ino || found->second.snapshot != root.snapshot) {
    return refuse(StatusCode::kPermissionDenied, "the session belongs to another user");
  }
  // The mounted folder has been adopted since the session began, so it may have locks outside.
  if (!attach.subtree.empty() && found->second.subtree != root.subtree) {
    Evict(id);
    return refuse(StatusCode::kAborted, "the user may now reach only the subtree");
  }
  Session& session = metadata_.ChangeSession(id);
  if (!attach.user.empty()) session.user = attach.user;
  if (session.link == 0) session.lease_seconds = attach.lease_seconds;
  session.host = attach.host;
  session.read_only = attach.read_only;
  session.right = attach.right;
  session.squashed = attach.squashed;
  ++session.link;
  session.step = 0;
  Renew(id);
  metadata_.events().push_back({Event::Kind::kSuperseded, id});
  return id;
}

bool Locks::MakeRoomForSession() {
  const auto& sessions = metadata_.sessions();
  if (sessions.size() < kMaxSessions) return true;
  const auto oldest =
      std::ranges::find_if(sessions, [](const auto& each) { return each.second.lapsed; });
  if (oldest == sessions.end()) return false;
  End(oldest->first);
  return true;
}

void Locks::Renew(SessionId id) {
  Session& session = metadata_.ChangeSession(id);
  const bool returning = session.taken > 0;
  if (!session.lapsed && session.returning == returning) return;
  if (!session.lapsed)
    metadata_.Note(lessor_.Remove(metadata_.raw(), LeaseOf(id, session)).status());
  session.lapsed = false;
  session.returning = returning;
  metadata_.Note(lessor_.Grant(metadata_.raw(), LeaseOf(id, session), session.lease_seconds));
  // Its lock requests may be next again.
  if (!format4::WaitersKeepOrder(metadata_.head())) unsettled_ = true;
}

SessionId Locks::OwnerOfLease(int64_t lease) {
  return SessionId(static_cast<uint64_t>(lease % kReturningLeases));
}

void Locks::Lapse(SessionId id) {
  Session& session = metadata_.ChangeSession(id);
  if (session.evicted || session.is_operator()) return End(id);
  metadata_.Note(lessor_.Remove(metadata_.raw(), LeaseOf(id, session)).status());
  session.lapsed = true;
  session.returning = false;
  unsettled_ = true;
}

void Locks::Probe(SessionId id) {
  if (metadata_.IsAlive(id) && metadata_.sessions().at(id).lapsed) End(id);
}

// Its mount may use its cache until the lease ends.
void Locks::Evict(SessionId id) {
  Session& session = metadata_.ChangeSession(id);
  if (session.lapsed) return End(id);
  session.evicted = true;
  metadata_.events().push_back({Event::Kind::kEnded, id});
}

void Locks::End(SessionId id) {
  const Session& session = metadata_.sessions().at(id);
  metadata_.Note(lessor_.Remove(metadata_.raw(), LeaseOf(id, session)).status());
  if (session.taken > kTakenLocksPerEnd) {
    metadata_.head().abandoned.push_back(KeyOf(Table::kTaken, id.value));
  } else if (session.taken > 0) {
    const std::string from = KeyOf(Table::kTaken, id.value),
                      to = KeyOf(Table::kTaken, id.value + 1);
    metadata_.Note(metadata_.raw().DeleteRange({from, to}).status());
  }
  metadata_.EraseSession(id);
  metadata_.events().push_back({Event::Kind::kEnded, id});
  unsettled_ = true;
}

bool Locks::Holds(const LockState& lock, SessionId session, LockMode mode) {
  const auto holder = std::ranges::find(lock.holders, session, &Holder::session);
  return holder != lock.holders.end() && holder->mode >= mode;
}

void Locks::RequestLock(SessionId session, const op::LockRequest& request) {
  // A grant now would leave the mount with its stale records.
  if (std::optional<TakenLock> taken = FindTaken(session, request.id)) {
    taken->wanted = std::max(taken->wanted, request.mode);
    return metadata_.Put(TakenKey(session, request.id), *taken);
  }
  Node* node = nodes_.Change(request.id.ino);
  const bool for_all = request.id == kSnapshotsLock && request.mode == LockMode::kShared &&
                       !format5::LacksSnapshotsLock(metadata_.head());
  if (node == nullptr || !(for_all || metadata_.sessions().at(session).Reaches(node->inode)))
    return metadata_.events().push_back({Event::Kind::kGone, session, request.id});
  AddWaiter(node->lock(request.id.part), {session, request.mode});
  Settle(request.id);
}

void Locks::Release(SessionId session, const op::Release& release) {
  if (const std::optional<TakenLock> taken = FindTaken(session, release.id)) {
    return ReleaseTaken(session, release, *taken);
  }
  Node* node = nodes_.Find(release.id.ino);
  if (node == nullptr) return;
  std::vector<Holder>& holders = node->lock(release.id.part).holders;
  const auto holder = std::ranges::find(holders, session, &Holder::session);
  if (holder == holders.end()) return;
  if (holder->grant != release.grant && !MUTATION("mount-old-release-accepted")) {
    RARE_PROBE("mount", "a release comes after a newer grant");
    return;
  }
  holder->mode = std::min(holder->mode, release.keep);
  if (holder->mode == LockMode::kNone) holders.erase(holder);
  Settle(release.id);
}

void Locks::Offer(const op::Offer& offer) {
  const Node* directory = nodes_.Find(offer.directory);
  Node* file = nodes_.Find(offer.file);
  if (directory == nullptr || file == nullptr || file->inode.links == 0 ||
      file->inode.subtree != directory->inode.subtree || !file->content.waiters.empty())
    return;
  std::vector<Holder> heirs;
  for (const Event& event : metadata_.events()) {
    if (event.kind == Event::Kind::kGranted && event.lock == LockId{offer.directory} &&
        metadata_.IsAlive(event.session))
      heirs.push_back({event.session, event.mode});
  }
  for (const Holder& heir : heirs) {
    const Session& session = metadata_.sessions().at(heir.session);
    const auto is_in_way = [&](const Holder& holder) { return StandsInWay(holder, heir); };
    if (session.lapsed || session.taken > 0 || Holds(file->content, heir.session, heir.mode) ||
        std::ranges::any_of(file->content.holders, is_in_way))
      continue;
    RequestLock(heir.session, {{offer.file}, heir.mode});
  }
}

bool Locks::ClearWay(LockId id, LockState& lock, const Holder& waiter, bool takes) {
  bool clear = true, blocked = false;
  for (Holder& holder : lock.holders) {
    if (!StandsInWay(holder, waiter)) continue;
    if (format4::RequestsEndSessions(metadata_.head()) ||
        (takes && MUTATION("mount-take-ends-session")))
      Probe(holder.session);
    if (!metadata_.IsAlive(holder.session)) continue;
    const bool yields = Yields(metadata_.sessions().at(holder.session), id);
    if (yields && takes) {
      PROBE("mount", "a lock is taken from its holder");
      TakeFrom(holder, id, lock);
      continue;
    }
    metadata_.events().push_back(
        {Event::Kind::kRevoke, holder.session, id, ModeBeside(waiter), holder.grant});
    clear = false;
    blocked = blocked || yields;
  }
  std::erase_if(lock.holders, [](const Holder& holder) { return holder.mode == LockMode::kNone; });
  if (blocked) metadata_.events().push_back({Event::Kind::kBlocked, waiter.session, id});
  return clear;
}

void Locks::Grant(LockId id, LockState& lock, const Holder& waiter) {
  if (std::optional<TakenLock> taken = FindTaken(waiter.session, id)) {
    if (metadata_.sessions().at(waiter.session).awaited == id) {
      metadata_.ChangeSession(waiter.session).awaited.reset();
      metadata_.events().push_back({Event::Kind::kResend, waiter.session});
    }
    taken->foreign |= AspectsSince(lock, taken->changes);
    if (taken->foreign != 0 && taken->since == 0) return;
    lock.holders.push_back({waiter.session, taken->mode, taken->grant});
    if (taken->foreign != 0) return metadata_.Put(TakenKey(waiter.session, id), *taken);
    // The mount's cache is right again, so it need not hear of this.
    ForgetTaken(waiter.session, id);
    if (taken->wanted != LockMode::kNone) AddWaiter(lock, {waiter.session, taken->wanted});
    return;
  }
  auto holder = std::ranges::find(lock.holders, waiter.session, &Holder::session);
  if (holder == lock.holders.end()) holder = lock.holders.insert(holder, waiter);
  holder->mode = std::max(holder->mode, waiter.mode);
  holder->grant = ++metadata_.head().last_number;
  metadata_.events().push_back(
      {Event::Kind::kGranted, holder->session, id, holder->mode, holder->grant});
}

void Locks::Settle(LockId id, SessionId taker) {
  Node* node = nodes_.Change(id.ino);
  if (node == nullptr) return metadata_.Note(DamagedRecord());
  LockState& lock = node->lock(id.part);
  const auto has_ended = [this](const Holder& holder) {
    return !metadata_.IsAlive(holder.session);
  };
  // A lapsed waiter takes nothing, so it must not hold up those that can.
  if (!format4::WaitersKeepOrder(metadata_.head()) && lock.waiters.size() > 1) {
    const auto is_back = [&](const Holder& waiter) {
      return has_ended(waiter) || !metadata_.sessions().at(waiter.session).lapsed;
    };
    std::ranges::stable_sort(lock.waiters, std::greater(), is_back);
  }
  while (!lock.waiters.empty()) {
    const Holder waiter = lock.waiters.front();
    if (!has_ended(waiter) && !ClearWay(id, lock, waiter, waiter.session == taker)) break;
    lock.waiters.erase(lock.waiters.begin());
    if (!has_ended(waiter)) Grant(id, lock, waiter);
  }
  std::erase_if(lock.holders, has_ended);
}

void Locks::SettleAll() {
  while (std::exchange(unsettled_, false)) {
    for (const LockId id : nodes_.Queues()) Settle(id);
  }
}

// ---- Operators' commands ----

Result<SessionId> Locks::OperatorSession() {
  for (const auto& [id, session] : metadata_.sessions()) {
    if (session.is_operator() && !session.evicted) return id;
  }
  const Head& head = metadata_.head();
  const Result<SessionId> id =
      Attach({.cluster = head.cluster,
              .host = format5::Applies(head) ? format5::kOperatorHost : "cairn fs",
              .lease_seconds = kOperatorLeaseSeconds});
  if (id.ok()) metadata_.ChangeSession(*id).link = 0;
  return id;
}

bool Locks::Seize(SessionId session, LockId id) {
  RequestLock(session, {id, LockMode::kExclusive});
  Take(session, id);
  return Holds(nodes_.Find(id.ino)->lock(id.part), session, LockMode::kExclusive);
}

bool Locks::Vacate(LockId id, Aspects changed) {
  Node* node = nodes_.Change(id.ino);
  if (node == nullptr) return false;
  LockState& lock = node->lock(id.part);
  const auto caches = [this](const Holder& holder) {
    return holder.mode >= LockMode::kShared && metadata_.IsAlive(holder.session);
  };
  if (std::ranges::any_of(lock.holders, caches)) {
    const Result<SessionId> session = OperatorSession();
    if (!session.ok() || !(Holds(lock, *session, LockMode::kExclusive) || Seize(*session, id)))
      return false;
    std::erase_if(lock.holders, [&](const Holder& holder) { return holder.session == *session; });
  }
  // A mount from which the lock was taken must not get it back with its old cache.
  if (lock.changes > 0) {
    ++lock.changes;
    NoteAspects(lock, changed);
  }
  Settle(id);
  return true;
}

void Locks::EndOperatorSession() {
  for (const auto& [id, session] : metadata_.sessions()) {
    if (session.is_operator() && !session.evicted) return End(SessionId(id));
  }
}

// ---- Taken locks ----

void Locks::Take(SessionId session, LockId id) {
  if (nodes_.Find(id.ino) != nullptr && !metadata_.sessions().at(session).lapsed)
    Settle(id, session);
}

void Locks::TakeFrom(Holder& holder, LockId id, LockState& lock) {
  // A session that has got a changed lock back still has its record.
  const std::optional<TakenLock> earlier = FindTaken(holder.session, id);
  if (!earlier) {
    Session& session = metadata_.ChangeSession(holder.session);
    if (format5::HasTooManyTaken(metadata_.head(), session)) return End(holder.session);
    ++session.taken;
  }
  const Head& head = metadata_.head();
  TakenLock taken = earlier.value_or(TakenLock{
      .grant = holder.grant, .since = format5::EveryUseConflicts(head) ? 0 : head.last_number});
  taken.mode = std::exchange(holder.mode, LockMode::kNone);
  taken.changes = lock.changes = std::max<uint64_t>(lock.changes, 1);
  const auto waiting = std::ranges::find(lock.waiters, holder.session, &Holder::session);
  if (waiting != lock.waiters.end()) {
    taken.wanted = waiting->mode;
    lock.waiters.erase(waiting);
  }
  metadata_.Put(TakenKey(holder.session, id), taken);
  metadata_.events().push_back(
      {Event::Kind::kRevoke, holder.session, id, LockMode::kPin, holder.grant});
}

std::optional<TakenLock> Locks::FindTaken(SessionId session, LockId id) {
  TakenLock taken;
  if (metadata_.sessions().at(session).taken > 0 && metadata_.Get(TakenKey(session, id), &taken))
    return taken;
  return std::nullopt;
}

void Locks::ForgetTaken(SessionId session, LockId id) {
  metadata_.Delete(TakenKey(session, id));
  Session& record = metadata_.ChangeSession(session);
  --record.taken;
  if (record.awaited == id) record.awaited.reset();
}

void Locks::ReapAbandoned() {
  std::vector<std::string>& abandoned = metadata_.head().abandoned;
  if (abandoned.empty()) return;
  std::string& from = abandoned.back();
  const std::string end = KeyOf(Table::kTaken, NumberIn(from, 0) + 1);
  const auto rest =
      ReadPage(metadata_.store(), from, end, kTakenLocksPerReap, [](const mvcc::KeyValue&) {});
  if (!rest.ok()) return metadata_.Note(rest.status());
  const std::string to = rest->value_or(end);
  metadata_.Note(metadata_.raw().DeleteRange({from, to}).status());
  from = to;
  if (to == end) abandoned.pop_back();
}

void Locks::ReleaseTaken(SessionId session, const op::Release& release, TakenLock taken) {
  if (taken.grant != release.grant) return;
  if (release.keep >= LockMode::kShared) {
    taken.mode = std::min(taken.mode, release.keep);
    return metadata_.Put(TakenKey(session, release.id), taken);
  }
  // The journal has no more unlocks for this file, so a program still believes in its file lock.
  if (release.id.part == LockPart::kFileLocks &&
      std::ranges::count(metadata_.sessions().at(session).overridden, release.id.ino) > 0)
    return End(session);
  ForgetTaken(session, release.id);
  if (Node* node = nodes_.Find(release.id.ino)) {
    LockState& lock = node->lock(release.id.part);
    const auto is_own = [&](const Holder& each) { return each.session == session; };
    std::erase_if(lock.waiters, is_own);
    if (taken.foreign != 0) std::erase_if(lock.holders, is_own);
    if (release.keep == LockMode::kPin)
      lock.holders.push_back({session, release.keep, taken.grant});
    Settle(release.id);
  }
  if (taken.wanted != LockMode::kNone) RequestLock(session, {release.id, taken.wanted});
}

Locks::Regain Locks::RequestBack(SessionId session, LockId id) {
  const std::optional<TakenLock> taken = FindTaken(session, id);
  if (!taken) return Regain::kDone;
  Node* node = nodes_.Find(id.ino);
  if (node == nullptr) return Regain::kChanged;
  LockState& lock = node->lock(id.part);
  if (lock.changes != taken->changes && taken->since == 0) return Regain::kChanged;
  if (Holds(lock, session, LockMode::kShared)) return Regain::kDone;
  AddWaiter(lock, {session, taken->mode});
  Settle(id);
  return Holds(lock, session, LockMode::kShared) ? Regain::kDone : Regain::kWaits;
}

Locks::Regain Locks::RegainIfTaken(SessionId session, LockId id) {
  const Regain regain = RequestBack(session, id);
  if (regain != Regain::kWaits) return regain;
  // After each wait the mount sends its whole journal again. So later items share this wait.
  std::vector<LockId> others;
  const auto add = [&](const mvcc::KeyValue& kv) { others.push_back(LockIn(kv.key)); };
  metadata_.Note(ReadPage(metadata_.store(), KeyOf(Table::kTaken, session.value),
                          KeyOf(Table::kTaken, session.value + 1), kLocksWantedBackAtOnce, add)
                     .status());
  for (const LockId other : others) {
    if (other != id) RequestBack(session, other);
  }
  metadata_.ChangeSession(session).awaited = id;
  unsettled_ = true;
  return Regain::kWaits;
}

}  // namespace cairn::mount
