#include "src/store/mvcc/memory/memory_budget.h"

#include <algorithm>

#include "src/env/lanes.h"

namespace cairn::mvcc {
namespace {

// The budget keeps one part in this many free.
constexpr size_t kFreePart = 16;
constexpr env::Duration kBetweenBudgetLooks = env::milliseconds(250);
constexpr env::Duration kBetweenShrinks = env::milliseconds(2);

}  // namespace

MemoryBudget::MemoryBudget(env::Executor& executor, const StoreOptions& options)
    : io_(executor.io()),
      options_(options),
      blocks_(options.window_bytes / BlockPool::kBlockBytes + 1),
      seal_(executor, [this] { SealLargest(); }) {}

void MemoryBudget::Add(User* user) {
  users_.push_back(user);
  if (users_.size() < 2 || timer_ != env::TimerId()) return;
  timer_ = io_.Schedule(io_.Now(), [this] { MakeRoom(); });
}

void MemoryBudget::Remove(User* user) {
  std::erase(users_, user);
  for (Request& request : requests_) {
    if (request.asked == user) request.asked = nullptr;
  }
}

bool MemoryBudget::WindowsAreFull(env::Lane lane) const {
  const size_t most = (options_.max_sealed_windows + 2) * options_.window_bytes;
  return users_.size() > 1 &&
         sums_.open_windows[lane].all() + sums_.sealed_windows[lane].all() >= most;
}

env::Time MemoryBudget::NextWarmUp(const env::Executor& loop, env::Duration pause) {
  env::Time& last = last_warm_up_[loop.lane()];
  last = std::max(last, loop.Now()) + pause;
  return last;
}

MemoryBudget::User& MemoryBudget::Largest(Use use) const {
  return **std::ranges::max_element(users_, {},
                                    [use](const User* user) { return user->Holds(use); });
}

void MemoryBudget::AskLargest(Use use) {
  std::atomic<User*>& asked = RequestFor(use).asked;
  if (asked != nullptr) return;
  User& largest = Largest(use);
  if (User* none = nullptr; !asked.compare_exchange_strong(none, &largest)) return;
  largest.executor().Post([this, use, lane = largest.executor().lane()] { OnAsked(use, lane); });
}

void MemoryBudget::OnAsked(Use use, env::Lane lane) {
  Request& request = RequestFor(use);
  User* const user = request.asked;
  if (user == nullptr || user->executor().lane() != lane) return;  // the asked store has closed
  const bool helped = (use == Use::kWindow && !OpenWindowsAreFull(lane)) || user->GiveWay(use);
  request.helped = helped;
  request.asked = nullptr;
  if (use != Use::kWindow) return;
  if (helped) return OnGrown(lane);
  // It is within a long entry. Only the main loop can tell which stores are not.
  env::EnterMain();
  seal_.Request();
}

void MemoryBudget::SealLargest() {
  do {
    sums_.open_windows.Settle();
  } while (OpenWindowsAreFull(env::kMainLoop) && Largest(Use::kWindow).GiveWay(Use::kWindow));
}

bool MemoryBudget::MaybeShrink(Use use, const env::LaneSum& sum, size_t limit) {
  if (sum[env::kMainLoop].all() <= limit - limit / kFreePart) return false;
  if (env::RunsAlone()) {
    User& largest = Largest(use);
    if (largest.executor().lane() == env::kMainLoop) return largest.GiveWay(use);
  }
  AskLargest(use);
  return RequestFor(use).helped;
}

// This runs beside the lanes.
void MemoryBudget::MakeRoom() {
  timer_ = {};
  if (users_.size() < 2) return;
  const bool keys = MaybeShrink(Use::kKeys, sums_.keys, options_.key_table_bytes);
  const bool values = MaybeShrink(Use::kValues, sums_.values, options_.value_cache_bytes);
  const env::Duration pause = keys || values ? kBetweenShrinks : kBetweenBudgetLooks;
  timer_ = io_.Schedule(io_.Now() + pause, [this] { MakeRoom(); });
}

}  // namespace cairn::mvcc
