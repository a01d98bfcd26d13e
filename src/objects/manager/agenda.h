// Agenda: the extents that a job should look at in its next pass. So a pass costs as much as has
// changed, and not as much as the cluster holds. Its memory is bounded: with too many entries, it
// joins neighbours, and the pass also meets some extents that nobody has added.
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <vector>

#include "src/base/status.h"
#include "src/env/routine.h"
#include "src/store/mvcc/store.h"

namespace cairn::objects {

class Agenda {
 public:
  static constexpr size_t kMostEntries = 1 << 16;

  // A new one has all extents.
  Agenda() { AddAll(); }
  void AddAll();
  void Add(uint64_t extent);
  // Returns what it has, for a pass. It is then empty, and collects for the next one.
  Agenda Take();

  // Removes and returns the next few extents, in order. Some may no longer exist. Empty: the end.
  env::Routine<Result<std::vector<uint64_t>>> Next(env::Executor& executor, mvcc::Store& store);

 private:
  // An entry stands for all numbers that begin with its bits.
  std::set<uint64_t> entries_;
  int shift_ = 0;
  uint64_t from_ = 0;  // Next has returned the numbers below it
};

}  // namespace cairn::objects
