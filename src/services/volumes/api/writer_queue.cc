#include "src/services/volumes/api/writer_queue.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace cairn::volumes {
namespace {

// A request that comes after so many releases takes the lock for nobody, until its silence is noticed.
constexpr size_t kRememberedReleases = 64;

void Tell(WriterQueue::Answer& answer, WriterQueue::Place place) {
  if (answer) std::exchange(answer, nullptr)(place);
}

}  // namespace

void WriterQueue::NoteRelease(Ticket ticket) {
  if (released_.size() == kRememberedReleases) released_.pop_front();
  released_.push_back(ticket);
}

bool WriterQueue::IsReleased(Ticket ticket) const {
  return std::ranges::any_of(released_, [ticket](const Ticket& release) {
    return release.session == ticket.session && release.tag >= ticket.tag;
  });
}

bool WriterQueue::IsOutdated(Ticket ticket) const {
  const auto is_newer = [ticket](const Writer& writer) {
    return writer.ticket.session == ticket.session && writer.ticket.tag > ticket.tag;
  };
  return (holder_ && is_newer(*holder_)) || std::ranges::any_of(waiters_, is_newer) ||
         IsReleased(ticket);
}

std::optional<Ticket> WriterQueue::Holder(env::Time now) const {
  if (!holder_ || now - holder_->heard >= silence_) return std::nullopt;
  return holder_->ticket;
}

void WriterQueue::Acquire(Ticket ticket, bool blocking, bool early, env::Time now, Answer answer) {
  if (IsOutdated(ticket)) return answer(Place::kOutdated);
  if (Holds(ticket)) {
    holder_.reset();
    doubt_until_ = {};
    waiters_.push_front({ticket, now});
  }
  const auto is_it = [ticket](const Writer& w) { return w.ticket.session == ticket.session; };
  auto waiter = std::ranges::find_if(waiters_, is_it);
  if (waiter == waiters_.end()) waiter = waiters_.insert(waiter, {ticket, now});
  if (!InDoubt(now)) Tell(waiter->answer, Place::kWaits);
  *waiter = {ticket, now, std::move(answer), early};
  PassOn(now);
  if (!blocking && !Holds(ticket) && !InDoubt(now))
    Tell(std::ranges::find_if(waiters_, is_it)->answer, Place::kWaits);
}

void WriterQueue::TellToWait(Ticket ticket, env::Time now) {
  const auto waiter = std::ranges::find_if(waiters_, [ticket](const Writer& w) {
    return w.ticket.session == ticket.session && w.ticket.tag == ticket.tag;
  });
  if (waiter != waiters_.end() && !InDoubt(now)) Tell(waiter->answer, Place::kWaits);
}

void WriterQueue::Hear(Ticket ticket, env::Time now) {
  if (Holds(ticket) && !IsReleased(ticket)) {
    ticket.tag = std::max(holder_->ticket.tag, ticket.tag);
  } else if (holder_ || IsOutdated(ticket) || (waiting() && !InDoubt(now))) {
    return;
  }
  const auto is_it = [ticket](const Writer& w) { return w.ticket.session == ticket.session; };
  if (const auto waiter = std::ranges::find_if(waiters_, is_it); waiter != waiters_.end()) {
    // The last leader's grant has not reached it.
    std::rotate(waiters_.begin(), waiter, std::next(waiter));
  } else {
    holder_ = Writer{ticket, now};
  }
  EndDoubt(now);
}

void WriterQueue::Close(Ticket ticket, env::Duration grace, env::Time now) {
  if (!Holds(ticket) || holder_->ticket.tag > ticket.tag) return Release(ticket, now);
  NoteRelease(ticket);
  if (Holder(now)) doubt_until_ = now + grace;
  holder_->heard = now - silence_;
}

void WriterQueue::EndDoubt(env::Time now) {
  doubt_until_ = {};
  PassOn(now);
}

void WriterQueue::EndAllDoubt(env::Time now) {
  doubt_all_until_ = {};
  EndDoubt(now);
}

void WriterQueue::Release(Ticket ticket, env::Time now) {
  NoteRelease(ticket);
  const auto ends = [ticket](const Writer& writer) {
    return writer.ticket.session == ticket.session && writer.ticket.tag <= ticket.tag;
  };
  if (holder_ && ends(*holder_)) {
    holder_.reset();
    doubt_until_ = {};
  }
  if (const auto waiter = std::ranges::find_if(waiters_, ends); waiter != waiters_.end()) {
    Tell(waiter->answer, Place::kOutdated);
    waiters_.erase(waiter);
  }
  PassOn(now);
}

void WriterQueue::SetGate(Gate gate, env::Time now) {
  gate_ = gate;
  PassOn(now);
}

void WriterQueue::Tick(env::Time now) {
  std::erase_if(waiters_,
                [&](const Writer& w) { return !w.answer && now - w.heard > silence_ / 5; });
  PassOn(now);
  if (InDoubt(now)) return;
  for (Writer& waiter : waiters_) Tell(waiter.answer, Place::kWaits);
}

void WriterQueue::Clear() {
  holder_.reset();
  waiters_.clear();
  doubt_until_ = doubt_all_until_ = {};
}

void WriterQueue::PassOn(env::Time now) {
  if (gate_ == Gate::kClosed || waiters_.empty() || InDoubt(now) || Holder(now)) return;
  if (gate_ == Gate::kOnlyEarly && !waiters_.front().early) return;
  holder_ = std::move(waiters_.front());
  waiters_.pop_front();
  holder_->heard = now;
  Tell(holder_->answer, Place::kHolds);
}

}  // namespace cairn::volumes
