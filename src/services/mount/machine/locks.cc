#include "src/services/mount/machine/locks.h"

#include <algorithm>
#include <utility>

#include "src/base/mutation.h"
#include "src/store/lease/lessor.h"

namespace cairn::mount {
namespace {

// Inodes' numbers have room for so many.
constexpr uint64_t kMaxSessionNumber = (uint64_t{1} << (64 - kInoCounterBits)) - 1;

// Members keep them in memory.
constexpr size_t kMaxSessions = 16384;

int64_t LeaseOf(SessionId id) { return static_cast<int64_t>(id.value); }

}  // namespace

Result<SessionId> Locks::Attach(const cmd::Attach& attach) {
  Head& head = books_.head();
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
    if (head.last_session == kMaxSessionNumber || !MakeRoomForSession()) {
      return refuse(StatusCode::kResourceExhausted, "the file system has too many sessions");
    }
    id = SessionId(++head.last_session);
    books_.ChangeSession(id).lapsed = true;
  }
  const auto found = books_.sessions().find(id);
  if (found == books_.sessions().end() || found->second.evicted) {
    return refuse(StatusCode::kAborted, "the session has ended");
  }
  // Without users a session has none, and it outlasts their being switched on or off.
  const std::string& owner = found->second.user;
  if (!owner.empty() && !attach.user.empty() && owner != attach.user) {
    return refuse(StatusCode::kPermissionDenied, "the session belongs to another user");
  }
  Session& session = books_.ChangeSession(id);
  if (!attach.user.empty()) session.user = attach.user;
  if (session.link == 0) session.lease_seconds = attach.lease_seconds;
  session.host = attach.host;
  session.read_only = attach.read_only;
  ++session.link;
  session.step = 0;
  Renew(id);
  books_.events().push_back({Event::Kind::kSuperseded, id});
  return id;
}

bool Locks::MakeRoomForSession() {
  const auto& sessions = books_.sessions();
  if (sessions.size() < kMaxSessions) return true;
  const auto oldest =
      std::ranges::find_if(sessions, [](const auto& each) { return each.second.lapsed; });
  if (oldest == sessions.end()) return false;
  End(oldest->first);
  return true;
}

void Locks::Renew(SessionId id) {
  Session& session = books_.ChangeSession(id);
  if (!std::exchange(session.lapsed, false)) return;
  books_.Note(lessor_.Grant(books_.txn(), LeaseOf(id), session.lease_seconds));
}

void Locks::Lapse(SessionId id) {
  Session& session = books_.ChangeSession(id);
  if (session.evicted) return End(id);
  session.lapsed = true;
  books_.Note(lessor_.Remove(books_.txn(), LeaseOf(id)).status());
  unsettled_ = true;
}

void Locks::Probe(SessionId id) {
  if (books_.IsAlive(id) && books_.sessions().at(id).lapsed) End(id);
}

// Its mount may use its cache until the lease ends.
void Locks::Evict(SessionId id) {
  Session& session = books_.ChangeSession(id);
  if (session.lapsed) return End(id);
  session.evicted = true;
  books_.events().push_back({Event::Kind::kEnded, id});
}

void Locks::End(SessionId id) {
  books_.Note(lessor_.Remove(books_.txn(), LeaseOf(id)).status());
  books_.EraseSession(id);
  books_.events().push_back({Event::Kind::kEnded, id});
  unsettled_ = true;
}

bool Locks::Holds(const LockState& lock, SessionId session, LockMode mode) {
  const auto holder = std::ranges::find(lock.holders, session, &Holder::session);
  return holder != lock.holders.end() && holder->mode >= mode;
}

void Locks::Want(SessionId session, const op::Want& want) {
  Node* node = nodes_.Change(want.id.ino);
  if (node == nullptr) return books_.events().push_back({Event::Kind::kGone, session, want.id});
  std::vector<Holder>& waiters = node->lock(want.id.part).waiters;
  const auto waiting = std::ranges::find(waiters, session, &Holder::session);
  if (waiting != waiters.end()) {
    waiting->mode = std::max(waiting->mode, want.mode);
  } else {
    waiters.push_back({session, want.mode});
  }
  Settle(want.id);
}

void Locks::Release(SessionId session, const op::Release& release) {
  Node* node = nodes_.Find(release.id.ino);
  if (node == nullptr) return;
  std::vector<Holder>& holders = node->lock(release.id.part).holders;
  const auto holder = std::ranges::find(holders, session, &Holder::session);
  if (holder == holders.end()) return;
  if (holder->grant != release.grant && !MUTATION("mount-old-release-accepted")) return;
  holder->mode = std::min(holder->mode, release.keep);
  if (holder->mode == LockMode::kNone) holders.erase(holder);
  Settle(release.id);
}

bool Locks::ClearWay(LockId id, LockState& lock, const Holder& waiter) {
  bool clear = true;
  for (const Holder& holder : lock.holders) {
    if (!StandsInWay(holder, waiter)) continue;
    Probe(holder.session);
    if (!books_.IsAlive(holder.session)) continue;
    books_.events().push_back(
        {Event::Kind::kRevoke, holder.session, id, ModeBeside(waiter), holder.grant});
    clear = false;
  }
  return clear;
}

void Locks::Settle(LockId id) {
  Node* node = nodes_.Change(id.ino);
  if (node == nullptr) return books_.Note(DamagedRecord());
  LockState& lock = node->lock(id.part);
  const auto has_ended = [this](const Holder& holder) { return !books_.IsAlive(holder.session); };
  for (; !lock.waiters.empty(); lock.waiters.erase(lock.waiters.begin())) {
    const Holder waiter = lock.waiters.front();
    if (has_ended(waiter)) continue;
    if (!ClearWay(id, lock, waiter)) break;
    auto holder = std::ranges::find(lock.holders, waiter.session, &Holder::session);
    if (holder == lock.holders.end()) holder = lock.holders.insert(holder, waiter);
    holder->mode = std::max(holder->mode, waiter.mode);
    holder->grant = ++books_.head().last_number;
    books_.events().push_back(
        {Event::Kind::kGranted, holder->session, id, holder->mode, holder->grant});
  }
  std::erase_if(lock.holders, has_ended);
}

void Locks::SettleAll() {
  while (std::exchange(unsettled_, false)) {
    for (const LockId id : nodes_.Queues()) Settle(id);
  }
}

}  // namespace cairn::mount
