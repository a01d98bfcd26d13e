#include "src/objects/chain/budget.h"

#include "src/base/check.h"

namespace cairn::objects {

Budget::Loan::~Loan() {
  if (account_ != nullptr && account_->budget != nullptr) account_->budget->Repay(bytes_);
}

void Budget::Ticket::Cancel() {
  if (budget_ == nullptr) return;
  budget_->queue_.erase(place_);
  std::exchange(budget_, nullptr)->grant_.Request();
}

Budget::Budget(Port& port, size_t limit)
    : port_(port), limit_(limit), grant_(port.executor, [this] { Grant(); }) {}

Budget::~Budget() {
  port_.counters.buffered_bytes -= used_;
  account_->budget = nullptr;
  for (Ticket* ticket : queue_) ticket->budget_ = nullptr;
}

void Budget::SetLimit(size_t limit) {
  limit_ = limit;
  if (contended()) grant_.Request();
}

Budget::Loan Budget::Take(size_t bytes) {
  used_ += bytes;
  port_.counters.buffered_bytes += bytes;
  Loan loan;
  loan.account_ = account_;
  loan.bytes_ = bytes;
  return loan;
}

void Budget::Await(size_t bytes, Ticket* ticket, absl::AnyInvocable<void(Loan)> granted) {
  CHECK(!ticket->waiting());
  ticket->budget_ = this;
  ticket->place_ = queue_.insert(queue_.end(), ticket);
  ticket->bytes_ = bytes;
  ticket->granted_ = std::move(granted);
  grant_.Request();
}

void Budget::Repay(size_t bytes) {
  used_ -= bytes;
  port_.counters.buffered_bytes -= bytes;
  if (contended()) grant_.Request();
}

void Budget::Grant() {
  while (contended() && HasRoom(queue_.front()->bytes_)) {
    Ticket& ticket = *queue_.front();
    queue_.pop_front();
    ticket.budget_ = nullptr;
    std::exchange(ticket.granted_, nullptr)(Take(ticket.bytes_));
  }
}

}  // namespace cairn::objects
