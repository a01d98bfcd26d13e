#include "src/services/frontend/traffic/allowances.h"

#include <algorithm>
#include <utility>

namespace cairn::traffic {
namespace {

// Far beyond any real wait. It keeps sums of times from overflowing.
constexpr int64_t kDearestNanos = int64_t{1} << 50;

int64_t PriceOf(uint64_t amount, uint64_t per_second) {
  if (per_second == 0) return 0;
  const double nanos = 1e9 * static_cast<double>(amount) / static_cast<double>(per_second);
  return static_cast<int64_t>(std::min(nanos, static_cast<double>(kDearestNanos)));
}

Spent PriceOf(Cost cost, const Limit& limit) {
  return {limit, PriceOf(cost.requests, limit.requests), PriceOf(cost.bytes, limit.bytes)};
}

env::Time Moved(env::Time clock, int64_t nanos, env::Time now) {
  return std::max(clock, now - Allowances::kBurst) +
         env::Duration(std::clamp(nanos, -kDearestNanos, kDearestNanos));
}

}  // namespace

void Allowances::SetLimits(const Limits& limits) {
  std::erase_if(accounts_, [&](const auto& each) {
    const auto wanted = limits.find(each.first);
    const bool ends = wanted == limits.end() || wanted->second != each.second.limit;
    if (ends) untold_.erase(each.first);
    return ends;
  });
  for (const auto& [user, limit] : limits)
    accounts_.try_emplace(user, Account{limit, ++last_edition_});
}

Limits Allowances::limits() const {
  Limits all;
  for (const auto& [user, account] : accounts_) all.emplace(user, account.limit);
  return all;
}

Allowances::Account* Allowances::Find(std::string_view user) {
  const auto found = accounts_.find(user);
  return found != accounts_.end() ? &found->second : nullptr;
}

void Allowances::Spend(std::string_view user, Account& account, const Spent& spent, env::Time now) {
  account.requests = Moved(account.requests, spent.requests, now);
  account.bytes = Moved(account.bytes, spent.bytes, now);
  auto untold = untold_.find(user);
  if (untold == untold_.end()) untold = untold_.emplace(user, Spent{account.limit}).first;
  untold->second.requests += spent.requests;
  untold->second.bytes += spent.bytes;
}

Booking Allowances::Book(std::string_view user, Cost cost, env::Time now) {
  Account* const account = Find(user);
  if (account == nullptr) return {};
  const Spent price = PriceOf(cost, account->limit);
  Spend(user, *account, price, now);
  // The size of an answer is not known yet, so each request also waits for the earlier bytes.
  const env::Time at =
      cost.requests > 0 ? std::max(account->requests, account->bytes) : account->bytes;
  const Booking booking{at, account->edition, price, cost.requests > 0 ? cost.bytes : 0};
  if (at <= now) return booking;
  ++account->waiting;
  account->held_bytes += booking.held_bytes;
  return booking;
}

bool Allowances::Stands(std::string_view user, const Booking& booking) const {
  const auto found = accounts_.find(user);
  return found != accounts_.end() && found->second.edition == booking.edition;
}

void Allowances::Leave(std::string_view user, const Booking& booking, bool refund) {
  if (!Stands(user, booking)) return;
  Account& account = *Find(user);
  --account.waiting;
  account.held_bytes -= booking.held_bytes;
  if (refund)
    Spend(user, account, {account.limit, -booking.spent.requests, -booking.spent.bytes}, {});
}

bool Allowances::IsFull(std::string_view user) const {
  const auto found = accounts_.find(user);
  return found != accounts_.end() &&
         (found->second.waiting >= kMostWaiting || found->second.held_bytes >= kMostHeldBytes);
}

bool Allowances::Charge(std::string_view user, Cost cost, env::Time now) {
  Account* const account = Find(user);
  if (account == nullptr) return false;
  const auto capped = [now](int64_t nanos, env::Time clock) {
    return std::clamp<int64_t>((now + kMostDebt - Moved(clock, 0, now)).count(), 0, nanos);
  };
  const Spent price = PriceOf(cost, account->limit);
  Spend(
      user, *account,
      {price.limit, capped(price.requests, account->requests), capped(price.bytes, account->bytes)},
      now);
  return true;
}

Spending Allowances::TakeSpending() {
  Spending taken(untold_.begin(), untold_.end());
  untold_.clear();
  return taken;
}

void Allowances::AddSpending(const Spending& spending, bool own, env::Time now) {
  for (const auto& [user, spent] : spending) {
    Account* const account = Find(user);
    // One of the two has not heard of a new limit yet, so the price is wrong.
    if (account == nullptr || account->limit != spent.limit) continue;
    if (own) {
      Spend(user, *account, spent, now);
    } else {
      account->requests = Moved(account->requests, spent.requests, now);
      account->bytes = Moved(account->bytes, spent.bytes, now);
    }
  }
}

Spending Allowances::Positions(env::Time now) const {
  Spending positions;
  const env::Time idle = now - kBurst;
  for (const auto& [user, account] : accounts_) {
    if (std::max(account.requests, account.bytes) <= idle) continue;
    positions[user] = {account.limit, (Moved(account.requests, 0, now) - idle).count(),
                       (Moved(account.bytes, 0, now) - idle).count()};
  }
  return positions;
}

void Allowances::SetPositions(const Spending& positions, env::Time now) {
  for (auto& [user, account] : accounts_) account.requests = account.bytes = kLongAgo;
  AddSpending(positions, /*own=*/false, now);
  AddSpending({untold_.begin(), untold_.end()}, /*own=*/false, now);
}

}  // namespace cairn::traffic
