// A migration does one thing after another, so it waits for callbacks.
#pragma once

#include <algorithm>
#include <optional>
#include <utility>

#include "src/env/posix/loop.h"

namespace cairn::etcd::migration {

// Calls `start` with a callback, and runs the loop until that has got its value.
template <class T, class Start>
T Await(env::posix::Loop& loop, Start start) {
  loop.RunTurn(env::Duration(0));  // timeouts count from the last turn, which may be long ago
  std::optional<T> outcome;
  start([&outcome](T value) { outcome.emplace(std::move(value)); });
  while (!outcome) loop.RunTurn(env::seconds(1));
  return *std::move(outcome);
}

inline void RunFor(env::posix::Loop& loop, env::Duration time) {
  const env::Time end = loop.NowExact() + time;
  while (loop.Now() < end) loop.RunTurn(std::min(time, end - loop.Now()));
}

}  // namespace cairn::etcd::migration
