#include "src/store/mvcc/memory/memory_budget.h"

#include <algorithm>

namespace cairn::mvcc {
namespace {

// The budget keeps one part in this many free.
constexpr size_t kFreePart = 16;
constexpr env::Duration kBetweenBudgetLooks = env::milliseconds(250);
constexpr env::Duration kBetweenShrinks = env::milliseconds(2);

}  // namespace

MemoryBudget::MemoryBudget(env::Executor& executor, const StoreOptions& options)
    : executor_(executor),
      options_(options),
      blocks_(options.window_bytes / BlockPool::kBlockBytes + 1),
      seal_(executor, [this] {
        while (OpenWindowsAreFull() && LargestGivesWay(Use::kWindow)) {
        }
      }) {}

void MemoryBudget::Add(User* user) {
  users_.push_back(user);
  if (users_.size() < 2 || timer_ != env::TimerId()) return;
  timer_ = executor_.Schedule(executor_.Now(), [this] { MakeRoom(); });
}

bool MemoryBudget::WindowsAreFull() const {
  const size_t most = (options_.max_sealed_windows + 2) * options_.window_bytes;
  return users_.size() > 1 && sums_.open_windows + sums_.sealed_windows >= most;
}

env::Time MemoryBudget::NextWarmUp(env::Duration pause) {
  last_warm_up_ = std::max(last_warm_up_, executor_.Now()) + pause;
  return last_warm_up_;
}

bool MemoryBudget::LargestGivesWay(Use use) {
  const auto holds = [use](const User* user) { return user->Holds(use); };
  return (*std::ranges::max_element(users_, {}, holds))->GiveWay(use);
}

void MemoryBudget::MakeRoom() {
  timer_ = {};
  if (users_.size() < 2) return;
  const auto shrink = [this](Use use, size_t sum, size_t limit) {
    return sum > limit - limit / kFreePart && LargestGivesWay(use);
  };
  const bool keys = shrink(Use::kKeys, sums_.keys, options_.key_table_bytes);
  const bool values = shrink(Use::kValues, sums_.values, options_.value_cache_bytes);
  const env::Duration pause = keys || values ? kBetweenShrinks : kBetweenBudgetLooks;
  timer_ = executor_.Schedule(executor_.Now() + pause, [this] { MakeRoom(); });
}

}  // namespace cairn::mvcc
