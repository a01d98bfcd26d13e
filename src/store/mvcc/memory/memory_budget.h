// MemoryBudget: the memory that all stores of a process have together. A store that is alone may
// use all of it. When it runs short, the store that has most gives way:
//
// - Key tables and value caches stop growing at their common limit. The budget keeps a little room
//   below it, by shrinking the largest. So the smaller ones can still grow.
// - When the open windows together are as large as two full ones, the largest is sealed.
//
// Each loop has its own object, which only makes the stores of that loop give way. These *siblings*
// share the sums, and each publishes how much its largest store holds.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "src/env/lane_tally.h"
#include "src/env/timer.h"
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

  // Bytes over all stores, as this loop sees them. Each store keeps a LaneTally of its part.
  struct Sums {
    env::LaneSum::View &keys, &values, &open_windows, &sealed_windows;
  };

  // The sizes in `options` are for all stores together. Each store is opened with the same ones.
  // Siblings are made before their loops start, and destroyed in any order after they have stopped.
  MemoryBudget(env::Executor& loop, const StoreOptions& options, MemoryBudget* sibling = nullptr);

  void Add(User* user);
  void Remove(User* user);
  const Sums& sums() const { return sums_; }
  BlockPool& blocks() { return shared_->blocks; }

  // An open window has grown to this size.
  void OnGrown(size_t bytes) {
    if (bytes > Published(Use::kWindow)) Publish(Use::kWindow, bytes);
    if (OpenWindowsExceed(2)) seal_.Request();
  }
  // The disk does not keep up with all stores. Those that wait for a flush should apply no more.
  bool WindowsAreFull() const;
  // When a store may do its next slice of warming up. Those of a loop take turns, `pause` apart.
  env::Time NextWarmUp(env::Duration pause);

 private:
  struct Shared {
    explicit Shared(size_t keep_blocks) : blocks(keep_blocks) {}
    env::LaneSum keys, values, open_windows, sealed_windows;
    BlockPool blocks;
    std::atomic<size_t> users = 0;
    std::vector<MemoryBudget*> siblings;
  };

  // Whether a store of this loop may have to make room for another. Siblings open theirs unannounced.
  bool MayBeShared() const { return users_.size() > (shared_->siblings.size() > 1 ? 0U : 1U); }
  bool OpenWindowsExceed(size_t full_ones) const {
    return sums_.open_windows.all() > full_ones * options_.window_bytes;
  }
  // Any loop may ask.
  size_t Published(Use use) const {
    return largest_[static_cast<size_t>(use)].load(std::memory_order_relaxed);
  }
  void Publish(Use use, size_t bytes) {
    largest_[static_cast<size_t>(use)].store(bytes, std::memory_order_relaxed);
  }
  // Publishes what it holds. Null: this loop has no stores.
  User* FindLargest(Use use);
  // The sibling with the largest store of all. This one wins a tie.
  MemoryBudget& HomeOfLargest(Use use);
  void SealLargest();
  void AskToSeal();  // from any loop
  bool MaybeShrink(Use use, size_t used, size_t limit);
  void MakeRoom();

  env::Executor& loop_;
  const StoreOptions options_;
  const std::shared_ptr<Shared> shared_;
  const Sums sums_;
  std::vector<User*> users_;
  std::array<std::atomic<size_t>, 3> largest_{};
  std::atomic<bool> asked_to_seal_ = false;  // a sibling's message is on its way
  env::TurnTask seal_{loop_, [this] { SealLargest(); }};
  env::Timer timer_{loop_};
  env::Time last_warm_up_;
};

}  // namespace cairn::mvcc
