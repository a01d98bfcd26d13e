// MemoryBudget: the memory that all stores of a process have together. A store that is alone may
// use all of it. When it runs short, the store that has most gives way:
//
// - Key tables and value caches stop growing at their common limit. The budget keeps a little room
//   below it, by shrinking the largest. So the smaller ones can still grow.
// - When the open windows together are as large as two full ones, the largest is sealed.
//
// On the stores' thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "src/env/executor.h"
#include "src/store/mvcc/record_journal.h"
#include "src/store/mvcc/store.h"

namespace cairn::mvcc {

class MemoryBudget {
 public:
  enum class Use : uint8_t { kKeys, kValues, kWindow };

  class User {
   public:
    virtual size_t Holds(Use use) const = 0;
    // Does a slice of the work to hold less. False: more calls would not help now.
    virtual bool GiveWay(Use use) = 0;

   protected:
    ~User() = default;
  };

  // Bytes over all stores, each of which keeps a Tally of its part.
  struct Sums {
    size_t keys = 0, values = 0, open_windows = 0, sealed_windows = 0;
  };

  // The sizes in `options` are for all stores together. Each store is opened with the same ones.
  MemoryBudget(env::Executor& executor, const StoreOptions& options);
  MemoryBudget(const MemoryBudget&) = delete;
  MemoryBudget& operator=(const MemoryBudget&) = delete;
  ~MemoryBudget() { executor_.Cancel(timer_); }

  void Add(User* user);
  void Remove(User* user) { std::erase(users_, user); }
  Sums& sums() { return sums_; }
  BlockPool& blocks() { return blocks_; }

  // An open window has grown.
  void OnGrown() {
    if (OpenWindowsAreFull()) seal_.Request();
  }
  // The disk does not keep up with all stores. Those that wait for a flush should apply no more.
  bool WindowsAreFull() const;
  // When a store may do its next slice of warming up. Stores take turns, with `pause` in between.
  env::Time NextWarmUp(env::Duration pause);

 private:
  bool OpenWindowsAreFull() const { return sums_.open_windows > 2 * options_.window_bytes; }
  bool LargestGivesWay(Use use);
  void MakeRoom();

  env::Executor& executor_;
  const StoreOptions options_;
  std::vector<User*> users_;
  Sums sums_;
  BlockPool blocks_;
  env::TurnTask seal_;
  env::TimerId timer_;
  env::Time last_warm_up_;
};

}  // namespace cairn::mvcc
