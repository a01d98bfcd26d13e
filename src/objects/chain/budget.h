// Budget: a limit for the memory of buffers, with a fair queue.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstddef>
#include <list>
#include <memory>
#include <utility>

#include "src/env/executor.h"
#include "src/objects/chain/port.h"

namespace cairn::objects {

class Budget {
  struct Account;

 public:
  // Bytes that count as used while it exists. It may outlive its budget.
  class Loan {
   public:
    Loan() = default;
    Loan(Loan&& other) noexcept
        : account_(std::move(other.account_)), bytes_(std::exchange(other.bytes_, 0)) {}
    Loan& operator=(Loan other) noexcept {
      std::swap(account_, other.account_);
      std::swap(bytes_, other.bytes_);
      return *this;
    }
    ~Loan();

    size_t bytes() const { return bytes_; }

   private:
    friend class Budget;
    std::shared_ptr<Account> account_;
    size_t bytes_ = 0;
  };

  // A place in the queue. Destroy it to leave, also inside its callback. It may outlive its budget.
  class Ticket {
   public:
    Ticket() = default;
    Ticket(const Ticket&) = delete;
    Ticket& operator=(const Ticket&) = delete;
    ~Ticket() { Cancel(); }

    bool waiting() const { return budget_ != nullptr; }
    void Cancel();

   private:
    friend class Budget;
    Budget* budget_ = nullptr;
    std::list<Ticket*>::iterator place_;
    size_t bytes_ = 0;
    absl::AnyInvocable<void(Loan)> granted_;
  };

  Budget(Port& port, size_t limit);
  Budget(const Budget&) = delete;
  Budget& operator=(const Budget&) = delete;
  ~Budget();

  size_t limit() const { return limit_; }
  size_t unused() const { return used_ < limit_ ? limit_ - used_ : 0; }
  bool contended() const { return !queue_.empty(); }
  // Nobody waits, and there is room. Anything fits into a budget that nobody uses.
  bool Fits(size_t bytes) const { return queue_.empty() && HasRoom(bytes); }

  void SetLimit(size_t limit);
  // It may exceed the limit.
  Loan Take(size_t bytes);
  // `granted` runs at the end of a turn. `ticket` must not be waiting.
  void Await(size_t bytes, Ticket* ticket, absl::AnyInvocable<void(Loan)> granted);

 private:
  struct Account {
    Budget* budget;
  };

  bool HasRoom(size_t bytes) const { return used_ == 0 || bytes <= unused(); }
  void Repay(size_t bytes);
  void Grant();

  Port& port_;
  size_t limit_;
  size_t used_ = 0;
  std::list<Ticket*> queue_;
  std::shared_ptr<Account> account_ = std::make_shared<Account>(Account{this});
  env::TurnTask grant_;
};

}  // namespace cairn::objects
