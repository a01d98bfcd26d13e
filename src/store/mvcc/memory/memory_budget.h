// MemoryBudget: the memory that all stores of a process have together. A store that is alone may
// use all of it. When it runs short, the store that has most gives way:
//
// - Key tables and value caches stop growing at their common limit. The budget keeps a little room
//   below it, by shrinking the largest. So the smaller ones can still grow.
// - When the open windows together are as large as two full ones, the largest is sealed.
//
// It belongs to the main loop, where stores open and close. A store on a lane gives way in a task of
// that lane, so the other lanes do not wait.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "src/env/executor.h"
#include "src/env/lane_tally.h"
#include "src/store/mvcc/record_journal.h"
#include "src/store/mvcc/store.h"

namespace cairn::mvcc {

class MemoryBudget {
 public:
  enum class Use : uint8_t { kKeys, kValues, kWindow };

  class User {
   public:
    // Any loop may call these two.
    virtual env::Executor& executor() const = 0;
    virtual size_t Holds(Use use) const = 0;
    // Does a slice of the work to hold less. False: more calls would not help now.
    virtual bool GiveWay(Use use) = 0;

   protected:
    ~User() = default;
  };

  // Bytes over all stores, each of which keeps a LaneTally of its part.
  struct Sums {
    env::LaneSum keys, values, open_windows, sealed_windows;
  };

  // The sizes in `options` are for all stores together. Each store is opened with the same ones.
  MemoryBudget(env::Executor& executor, const StoreOptions& options);
  MemoryBudget(const MemoryBudget&) = delete;
  MemoryBudget& operator=(const MemoryBudget&) = delete;
  ~MemoryBudget() { io_.Cancel(timer_); }

  void Add(User* user);
  void Remove(User* user);
  Sums& sums() { return sums_; }
  BlockPool& blocks() { return blocks_; }

  // An open window on this lane has grown.
  void OnGrown(env::Lane lane) {
    if (!OpenWindowsAreFull(lane)) return;
    lane == env::kMainLoop ? seal_.Request() : AskLargest(Use::kWindow);
  }
  // The disk does not keep up with all stores. Those that wait for a flush should apply no more.
  bool WindowsAreFull(env::Lane lane) const;
  // When a store may do its next slice of warming up. Those of a loop take turns, `pause` apart.
  env::Time NextWarmUp(const env::Executor& loop, env::Duration pause);

 private:
  // For each use, one store at a time is asked to give way.
  struct Request {
    std::atomic<User*> asked = nullptr;
    std::atomic<bool> helped = true;  // the last one
  };

  bool OpenWindowsAreFull(env::Lane lane) const {
    return sums_.open_windows[lane].all() > 2 * options_.window_bytes;
  }
  Request& RequestFor(Use use) { return requests_[static_cast<size_t>(use)]; }
  User& Largest(Use use) const;
  void AskLargest(Use use);
  void OnAsked(Use use, env::Lane lane);
  void SealLargest();
  bool MaybeShrink(Use use, const env::LaneSum& sum, size_t limit);
  void MakeRoom();

  env::Executor& io_;
  const StoreOptions options_;
  std::vector<User*> users_;
  Sums sums_;
  BlockPool blocks_;
  env::TurnTask seal_;
  env::TimerId timer_;
  std::array<Request, 3> requests_;
  std::array<env::Time, env::kMostLanes + 1> last_warm_up_;
};

}  // namespace cairn::mvcc
