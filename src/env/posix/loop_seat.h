// LoopSeat: all that a Loop needs as a lane, or as the main loop of lanes (src/env/lanes.h).
#pragma once

#include <array>
#include <bitset>
#include <memory>

#include "src/env/lanes.h"
#include "src/env/posix/lane_lock.h"
#include "src/env/posix/loop.h"

namespace cairn::env::posix {

// As an Executor, it is Executor::io of the main loop.
class LoopSeat final : public LaneLoop, public Executor {
 public:
  // On the thread of `main`, before `loop` runs. They are the same for kMainLoop.
  LoopSeat(Loop& loop, Lane lane, Loop& main);
  LoopSeat(const LoopSeat&) = delete;
  LoopSeat& operator=(const LoopSeat&) = delete;
  ~LoopSeat() override;

  // Of this thread, or null.
  static LoopSeat* Current() { return static_cast<LoopSeat*>(current); }

  // Around each wait of the loop.
  void Sleep();
  void Awake();
  void BeforeTask(bool io);
  // The other loop is woken at the end of this turn, so that it gets all its tasks at once.
  void WakeLater(const LoopSeat& other) { to_wake_.set(other.number); }
  WorkerPools& workers() const { return all_->loops[kMainLoop]->workers_; }

  void StopOthers(Others where) override;
  void ResumeOthers() override;
  void MarkSocketAsIo() override;

  Time Now() const override { return loop_.Now(); }
  Time NowExact() const override { return loop_.NowExact(); }
  Time BootTime() const override { return loop_.BootTime(); }
  int64_t UnixNanos() const override { return loop_.UnixNanos(); }
  void Post(Task task) override { loop_.PostJob({std::move(task), /*io=*/true}); }
  void AtTurnEnd(Task task) override { loop_.AddTurnEnd({std::move(task), /*io=*/true}); }
  TimerId Schedule(Time at, Task task) override {
    return loop_.AddTimer(loop_.io_timers_, at, std::move(task));
  }
  bool Cancel(TimerId id) override { return loop_.CancelTimer(loop_.io_timers_, id); }
  std::unique_ptr<Worker> NewWorker(std::string_view name, Priority priority) override {
    return workers().NewWorker(*this, name, priority);
  }
  Random& random() override { return loop_.random(); }
  void FillSecret(std::span<char> bytes) override { loop_.FillSecret(bytes); }

 private:
  friend class Loop;
  struct All {
    LaneLock lock;
    std::array<Loop*, kMostLanes + 1> loops{};
  };
  void WakeOthers();

  Loop& loop_;
  const std::shared_ptr<All> all_;
  std::bitset<kMostLanes + 1> to_wake_;
  Others others_ = Others::kBetweenTasks;  // while it runs alone
  bool waited_ = false;                    // for the lock, in this turn
};

}  // namespace cairn::env::posix
