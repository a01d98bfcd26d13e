// Frees a large container some items at a time, each time in a new turn. Freeing everything at once
// would block the loop.
#pragma once

#include <cstddef>
#include <iterator>
#include <utility>

#include "src/env/executor.h"

namespace cairn::etcd {

// `Items`: a deque or a map. Erasing its first items must be cheap.
template <class Items>
void FreeInSlices(env::Executor& executor, Items items) {
  constexpr ptrdiff_t kAtOnce = 2000;
  if (std::ssize(items) <= kAtOnce) return;
  items.erase(items.begin(), std::next(items.begin(), kAtOnce));
  executor.Post([&executor, items = std::move(items)]() mutable {
    FreeInSlices(executor, std::move(items));
  });
}

}  // namespace cairn::etcd
