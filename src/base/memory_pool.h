// MemoryPool: lets a busy service borrow the memory that the other services do not use.
//
// Each service has a part of its own, which it may always use at once, even while that part is lent.
// The borrower's limit then falls, and it takes no more until it is below that limit. So no service
// waits for another one, and no thread has to wake another one. The price is that all services
// together exceed their parts for a while, by at most what the pool may lend.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <utility>
#include <vector>

namespace cairn {

class MemoryPool {
  struct Account;

 public:
  // A service's handle. Any thread may use a copy of it, while the pool exists. The default one has
  // no pool: it borrows and counts nothing.
  class Share {
   public:
    Share() = default;

    // How many bytes the service may hold now beyond its own part, with those that it has borrowed.
    size_t credit() const { return account_ != nullptr ? account_->pool.CreditOf(*account_) : 0; }
    // Reports all that the service holds. Small changes cost no write to common memory.
    void SetUsed(size_t bytes) const {
      if (account_ != nullptr) account_->pool.SetUsed(*account_, bytes);
    }
    // A request or an answer begins to wait for memory.
    void CountWait() const {
      if (account_ != nullptr) ++account_->waits;
    }
    // The service has failed a request or closed a connection for lack of memory.
    void CountRefusal() const {
      if (account_ != nullptr) ++account_->refusals;
    }

   private:
    friend class MemoryPool;
    explicit Share(Account* account) : account_(account) {}
    Account* account_ = nullptr;
  };

  struct Stats {
    std::string service;
    size_t used_bytes = 0, limit_bytes = 0;
    uint64_t waits = 0, refusals = 0;
  };

  explicit MemoryPool(size_t max_lent_bytes) : lendable_(static_cast<int64_t>(max_lent_bytes)) {}

  // Only the pool's owner calls these two, on one thread. A service with several loops adds a part
  // for each, one after the other. They lend to each other, and count as one in the statistics.
  Share Add(std::string service, size_t own_bytes) {
    Account& account = accounts_.emplace_back(*this, std::move(service), own_bytes);
    unused_ += account.own;
    return Share(&account);
  }
  std::vector<Stats> stats() const {
    std::vector<Stats> all;
    all.reserve(accounts_.size());
    int64_t own = 0, borrowed = 0;
    for (const Account& account : accounts_) {
      if (all.empty() || all.back().service != account.service) {
        all.push_back({account.service});
        own = borrowed = 0;
      }
      Stats& sum = all.back();
      const int64_t used = account.used;
      own += account.own;
      borrowed += account.BorrowedAt(used);
      sum.used_bytes += static_cast<size_t>(used);
      sum.limit_bytes =
          static_cast<size_t>(own) + Credit(own - static_cast<int64_t>(sum.used_bytes), borrowed);
      sum.waits += account.waits;
      sum.refusals += account.refusals;
    }
    return all;
  }

 private:
  static constexpr size_t kStepBytes = 64 << 10;

  struct Account {
    Account(MemoryPool& owner, std::string name, size_t own_bytes)
        : pool(owner), service(std::move(name)), own(static_cast<int64_t>(own_bytes)) {}
    int64_t BorrowedAt(int64_t bytes) const { return std::max<int64_t>(bytes - own, 0); }

    MemoryPool& pool;
    const std::string service;
    const int64_t own;
    std::atomic<int64_t> used = 0;  // rounded down to kStepBytes
    std::atomic<uint64_t> waits = 0, refusals = 0;
  };

  // The result may be off by a change that another thread is just making.
  size_t CreditOf(const Account& account) const {
    const int64_t used = account.used;
    return Credit(account.own - used, account.BorrowedAt(used));
  }
  size_t Credit(int64_t unused, int64_t borrowed) const {
    const int64_t unused_by_others = unused_ - unused;
    const int64_t lendable = lendable_ + borrowed;
    return static_cast<size_t>(std::max<int64_t>(std::min(unused_by_others, lendable), 0));
  }
  void SetUsed(Account& account, size_t bytes) {
    const auto now = static_cast<int64_t>(bytes - bytes % kStepBytes);
    if (now == account.used) return;
    const int64_t before = account.used.exchange(now);
    unused_ -= now - before;
    lendable_ -= account.BorrowedAt(now) - account.BorrowedAt(before);
  }

  std::deque<Account> accounts_;
  std::atomic<int64_t> unused_ = 0;  // of all parts; negative while a borrower has to give back
  std::atomic<int64_t> lendable_;    // what the pool may lend in addition
};

}  // namespace cairn
