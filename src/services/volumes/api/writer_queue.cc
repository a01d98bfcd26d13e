#include "src/services/volumes/api/writer_queue.h"

#include <algorithm>
#include <utility>

namespace cairn::volumes {
namespace {

// A request that comes after so many releases takes the lock for nobody, until its silence is noticed.
constexpr size_t kRememberedReleases = 64;

void Tell(WriterQueue::Answer& answer, WriterQueue::Place place) {
  if (answer) std::exchange(answer, nullptr)(place);
}

}  // namespace

bool WriterQueue::IsOutdated(Ticket ticket) const {
  const auto is_newer = [ticket](const Writer& writer) {
    return writer.ticket.session == ticket.session && writer.ticket.tag > ticket.tag;
  };
  const auto ends_it = [ticket](const Ticket& release) {
    return release.session == ticket.session && release.tag >= ticket.tag;
  };
  return (holder_ && is_newer(*holder_)) || std::ranges::any_of(waiters_, is_newer) ||
         std::ranges::any_of(released_, ends_it);
}

void WriterQueue::Acquire(Ticket ticket, bool patient, env::Time now, Answer answer) {
  if (IsOutdated(ticket)) return answer(Place::kOutdated);
  if (Holds(ticket)) {
    holder_.reset();
    waiters_.push_front({ticket, now});
  }
  const auto is_it = [ticket](const Writer& w) { return w.ticket.session == ticket.session; };
  auto waiter = std::ranges::find_if(waiters_, is_it);
  if (waiter == waiters_.end()) waiter = waiters_.insert(waiter, {ticket, now});
  Tell(waiter->answer, Place::kWaits);
  *waiter = {ticket, now, std::move(answer)};
  PassOn(now);
  if (!patient && !Holds(ticket))
    Tell(std::ranges::find_if(waiters_, is_it)->answer, Place::kWaits);
}

void WriterQueue::Hear(Ticket ticket, env::Time now) {
  if (Holds(ticket)) {
    holder_->ticket.tag = std::max(holder_->ticket.tag, ticket.tag);
    holder_->heard = now;
  } else if (!holder_ && waiters_.empty() && !IsOutdated(ticket)) {
    holder_ = Writer{ticket, now};
  }
}

void WriterQueue::Release(Ticket ticket, env::Time now) {
  if (released_.size() == kRememberedReleases) released_.pop_front();
  released_.push_back(ticket);
  const auto ends = [ticket](const Writer& writer) {
    return writer.ticket.session == ticket.session && writer.ticket.tag <= ticket.tag;
  };
  if (holder_ && ends(*holder_)) holder_.reset();
  if (const auto waiter = std::ranges::find_if(waiters_, ends); waiter != waiters_.end()) {
    Tell(waiter->answer, Place::kOutdated);
    waiters_.erase(waiter);
  }
  PassOn(now);
}

void WriterQueue::SetBlocked(bool blocked, env::Time now) {
  blocked_ = blocked;
  PassOn(now);
}

void WriterQueue::Tick(env::Time now) {
  std::erase_if(waiters_,
                [&](const Writer& w) { return !w.answer && now - w.heard > silence_ / 5; });
  PassOn(now);
  for (Writer& waiter : waiters_) Tell(waiter.answer, Place::kWaits);
}

void WriterQueue::Clear() {
  holder_.reset();
  waiters_.clear();
}

void WriterQueue::PassOn(env::Time now) {
  if (blocked_ || waiters_.empty() || (holder_ && now - holder_->heard < silence_)) return;
  holder_ = std::move(waiters_.front());
  waiters_.pop_front();
  holder_->heard = now;
  Tell(holder_->answer, Place::kHolds);
}

}  // namespace cairn::volumes
