#include "src/store/mvcc/memory/memory_budget.h"

#include <algorithm>

namespace cairn::mvcc {
namespace {

// The budget keeps one part in this many free.
constexpr size_t kFreePart = 16;
constexpr env::Duration kBudgetPollInterval = env::milliseconds(250);
constexpr env::Duration kBetweenShrinks = env::milliseconds(2);

}  // namespace

MemoryBudget::MemoryBudget(env::Executor& loop, const StoreOptions& options, MemoryBudget* sibling)
    : loop_(loop),
      options_(options),
      shared_(sibling != nullptr
                  ? sibling->shared_
                  : std::make_shared<Shared>(options.window_bytes / BlockPool::kBlockBytes + 1)),
      sums_{shared_->keys[loop.lane()], shared_->values[loop.lane()],
            shared_->open_windows[loop.lane()], shared_->sealed_windows[loop.lane()]} {
  shared_->siblings.push_back(this);
}

void MemoryBudget::Add(User* user) {
  loop_.AssertCurrent();
  users_.push_back(user);
  ++shared_->users;
  if (MayBeShared() && !timer_.waiting()) timer_.Soon([this] { MakeRoom(); });
}

void MemoryBudget::Remove(User* user) {
  std::erase(users_, user);
  --shared_->users;
  for (const Use use : {Use::kKeys, Use::kValues, Use::kWindow}) FindLargest(use);
}

bool MemoryBudget::WindowsAreFull() const {
  const size_t most = (options_.max_sealed_windows + 2) * options_.window_bytes;
  return shared_->users > 1 && sums_.open_windows.all() + sums_.sealed_windows.all() >= most;
}

env::Time MemoryBudget::NextWarmUp(env::Duration pause) {
  return last_warm_up_ = std::max(last_warm_up_, loop_.Now()) + pause;
}

MemoryBudget::User* MemoryBudget::FindLargest(Use use) {
  const auto found =
      std::ranges::max_element(users_, {}, [use](const User* user) { return user->Holds(use); });
  User* const largest = found != users_.end() ? *found : nullptr;
  Publish(use, largest != nullptr ? largest->Holds(use) : 0);
  return largest;
}

MemoryBudget& MemoryBudget::HomeOfLargest(Use use) {
  MemoryBudget* home = this;
  for (MemoryBudget* const sibling : shared_->siblings) {
    if (sibling->Published(use) > home->Published(use)) home = sibling;
  }
  return *home;
}

// A sibling's number may be too high, because stores also seal by themselves. That sibling then
// corrects it, and passes the request on.
void MemoryBudget::SealLargest() {
  sums_.open_windows.Settle();
  while (OpenWindowsExceed(2)) {
    User* const own = FindLargest(Use::kWindow);
    if (MemoryBudget& home = HomeOfLargest(Use::kWindow); &home != this) {
      home.AskToSeal();
      // Beyond this, that loop seems to be stuck, and must not make our stores wait for memory.
      if (!OpenWindowsExceed(3)) return;
    }
    if (own == nullptr || !own->GiveWay(Use::kWindow)) return;
    sums_.open_windows.Settle();
  }
}

void MemoryBudget::AskToSeal() {
  if (asked_to_seal_.exchange(true)) return;
  loop_.Post([this] {
    asked_to_seal_ = false;
    SealLargest();
  });
}

// Stores of nearly the same size both give way. Taking turns would cost a long pause each time.
bool MemoryBudget::MaybeShrink(Use use, size_t used, size_t limit) {
  User* const own = FindLargest(use);
  if (shared_->users < 2 || used <= limit - limit / kFreePart) return false;
  const size_t most = HomeOfLargest(use).Published(use);
  return Published(use) >= most - most / 8 && own->GiveWay(use);
}

void MemoryBudget::MakeRoom() {
  if (!MayBeShared()) return;
  const bool keys = MaybeShrink(Use::kKeys, sums_.keys.all(), options_.key_table_bytes);
  const bool values = MaybeShrink(Use::kValues, sums_.values.all(), options_.value_cache_bytes);
  const env::Duration pause = keys || values ? kBetweenShrinks : kBudgetPollInterval;
  timer_.After(pause, [this] { MakeRoom(); });
}

}  // namespace cairn::mvcc
