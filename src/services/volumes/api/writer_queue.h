// WriterQueue: the writer's lock of a volume, in its leader's memory. It only saves writers from
// conflicts. No commit depends on it, so it may be forgotten at any time.
//
// Messages about one session may come late, twice, and through different members. The tags of their
// tickets put them in order.
//
// After an election, or when the holder's stream has closed, the lock is in doubt: its holder may be
// about to report. Then nobody is granted it, and nobody is told to wait, which could become SQLite's
// "database is locked".
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <deque>
#include <optional>

#include "src/env/time.h"
#include "src/services/volumes/state/records.h"

namespace cairn::volumes {

class WriterQueue {
 public:
  enum class Place : uint8_t { kHolds, kWaits, kOutdated };
  // Which writers may be granted the lock. They still get it in the order of their arrival.
  enum class Gate : uint8_t { kOpen, kOnlyEarly, kClosed };
  // May run within any call here, and must not make one.
  using Answer = absl::AnyInvocable<void(Place)>;

  // `silence`: after this, a holder loses the lock to a writer that waits.
  explicit WriterQueue(env::Duration silence) : silence_(silence) {}

  // If the session must wait and is `blocking`, the answer waits for the lock, but only until the next
  // Tick. A session that does not ask again soon loses its place.
  void Acquire(Ticket ticket, bool blocking, bool early, env::Time now, Answer answer);
  // Answers a `blocking` request before the next Tick, if it still waits.
  void TellToWait(Ticket ticket, env::Time now);
  // The session believes that it holds the lock, and does so from now on if nobody else does.
  void Hear(Ticket ticket, env::Time now);
  void Release(Ticket ticket, env::Time now);
  // Like Release, but a holder has `grace` to come back on another stream.
  void Close(Ticket ticket, env::Duration grace, env::Time now);
  // The holder is unknown. The doubt lasts until then, or until a session claims the lock.
  void Doubt(env::Time until) { doubt_until_ = until; }
  // Several sessions may have had their turns, so neither a claim nor a commit ends this doubt.
  void DoubtAll(env::Time until) { doubt_all_until_ = until; }
  // Ends a doubt about one holder, because it cannot commit any more.
  void EndDoubt(env::Time now);
  // Ends any doubt, because every session is accounted for.
  void EndAllDoubt(env::Time now);
  void SetGate(Gate gate, env::Time now);
  // Call this regularly while somebody waits.
  void Tick(env::Time now);
  // Drops the holder, the waiting writers and their answers.
  void Clear();

  bool waiting() const { return !waiters_.empty(); }
  bool InDoubt(env::Time now) const { return now < doubt_until_ || now < doubt_all_until_; }
  // Nothing if there is none, or if it is silent.
  std::optional<Ticket> Holder(env::Time now) const;

 private:
  struct Writer {
    Ticket ticket;
    env::Time heard;
    Answer answer = nullptr;
    bool early = false;
  };

  void NoteRelease(Ticket ticket);
  bool IsReleased(Ticket ticket) const;
  bool IsOutdated(Ticket ticket) const;
  bool Holds(Ticket ticket) const { return holder_ && holder_->ticket.session == ticket.session; }
  void PassOn(env::Time now);

  const env::Duration silence_;
  std::optional<Writer> holder_;
  std::deque<Writer> waiters_;
  std::deque<Ticket> released_;  // the last few
  Gate gate_ = Gate::kOpen;
  env::Time doubt_until_, doubt_all_until_;
};

}  // namespace cairn::volumes
