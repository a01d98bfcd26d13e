// WarmUp: fills the KeyTable and the ValueCache after a start, when both are empty. Reads and
// writes then rarely have to ask the files. First it adds the keys, as many as fit, then the values
// of these keys. It works in slices, with pauses between them. On its way it tells EmptyRanges of
// deleted keys, so that no client has to pass them first.
//
// On the owner's loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "src/env/timer.h"
#include "src/store/mvcc/memory/memory_budget.h"
#include "src/store/mvcc/reader.h"

namespace cairn::mvcc {

class WarmUp {
 public:
  // `view` is the owner's, and all its parts outlive this. `value_bytes` is the size of the cache.
  WarmUp(env::Executor& executor, const ReadView& view, MemoryBudget& budget, size_t value_bytes);

  // Called once, when `view` has the state of the files.
  void Start();

 private:
  void Run();
  // Each does one slice. False: nothing is left to do.
  bool AddKeys();
  bool AddValues();
  void NoteDeleted(std::string_view key);
  void EndDeleted();

  env::Executor& executor_;
  const ReadView& view_;
  MemoryBudget& budget_;
  env::Timer timer_{executor_};
  bool keys_done_ = false;
  // Includes values that do not get into the cache because they are too long, or because the table
  // has no room for their keys.
  int64_t value_bytes_left_;
  std::string from_;  // keys below it are done; then, their values
  // The deleted keys since the last live one.
  struct {
    std::string first, last;
    size_t keys = 0;
    int64_t revision = 0;
  } deleted_;
};

}  // namespace cairn::mvcc
