// Process: one run of a program on a Host, together with the env::Env that it uses. Created by
// Host::Start. Each of its side loops (loops.h) is a further object of this class.
//
// Each loop has its own time, as on a core of its own. Lanes use the files and the crash points of
// the main loop.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "src/env/env.h"
#include "src/env/sim/clock.h"
#include "src/env/sim/world.h"

namespace cairn::env::sim {

class Process final : public Executor {
 public:
  // `main` is null, except for a side loop.
  Process(Host& host, uint64_t serial, Random random, Process* main = nullptr,
          Lane lane = kMainLoop);
  Process(const Process&) = delete;
  Process& operator=(const Process&) = delete;
  ~Process() override;

  Env env() { return {*this, *core_.files_, *network_}; }
  Host& host() const { return host_; }
  uint64_t serial() const { return serial_; }
  // False from the moment of the crash on. The interrupted task continues, but without effect.
  bool alive() const { return alive_; }

  // `destroy` must destroy everything created on this env. It runs once, when the process is dead
  // and none of its tasks is running. Destructors may still call the env, but that does nothing.
  void OnDeath(Task destroy) { on_death_ = std::move(destroy); }

  // Stops the process (SIGSTOP) until it is resumed. The world continues.
  void Pause();
  // Like Pause, but for the whole machine: its clock stops too, except BootTime.
  void Suspend();
  void Resume();
  bool paused() const { return main_.paused_; }

  // The main loop first. Pausing and crashing concern them all.
  const std::vector<Process*>& loops() const { return main_.loops_; }
  // A new side loop, which is stalled. It is a lane if it gets a number.
  Process& AddLoop(Lane lane = kMainLoop);
  void RemoveLoop(Process& loop);
  // This loop alone has no turn from now on for so long.
  void StallFor(Duration time);
  void StallForEver() { stalled_until_ = Time::Never(); }
  bool stalled() const { return stalled_until_ > world().now(); }
  bool stopped() const { return stalled_until_ == Time::Never(); }

  // Crashes at the nth file operation that changes something (1: the next one). A write may then be
  // half done. Any other operation is not done at all.
  void CrashAtFileOperation(uint64_t n, CrashKind kind);
  // Only that operation fails, and the process goes on.
  void FailFileOperation(uint64_t n);
  bool awaits_file_fault() const { return crash_at_file_operation_ > 0; }
  // Crashes before the nth task (1: the next one). Turn-end tasks count too.
  void CrashAtTask(uint64_t n, CrashKind kind);
  void Crash(CrashKind kind);

  // ---- Executor ----
  Time Now() const override;
  Time NowExact() const override;
  Time BootTime() const override;
  int64_t UnixNanos() const override;
  void Post(Task task) override;
  void AtTurnEnd(Task task) override;
  TimerId Schedule(Time at, Task task) override;
  bool Cancel(TimerId id) override;
  std::unique_ptr<Worker> NewWorker(std::string_view name, Priority priority) override;
  Random& random() override {
    AssertCurrent();
    return random_;
  }
  void FillSecret(std::span<char> bytes) override { random_.Fill(bytes); }
  Lane lane() const override { return lane_; }
  bool IsCurrent() const override;

  // ---- For files and network of this process ----
  World& world() const { return host_.world(); }
  // The current virtual time, including the progress of the running turn or job.
  Time Moment() const;
  // Makes the running task take this much longer.
  void Spend(Duration time) { Worked().spent_ += time; }
  // Counts a file operation. Returns false if the process is dead or dies at this operation.
  bool FileOperation(std::string_view kind, uint64_t detail);
  // While this is on, reading files takes no time and never fails. It also works for a process that
  // has just died, so that observers can look at a member's data.
  void SetInspecting(bool on) { inspecting_ = on; }
  bool inspecting() const { return inspecting_; }
  // The number of existing streams, files and similar objects. All must be gone when the process
  // ends.
  int objects = 0;

 private:
  friend class Host;
  friend class World;
  friend class SimWorker;

  struct Timer {
    Task task;
    Time at;  // on this process's clock
    uint32_t generation = 0;
    bool waiting = false;
  };
  struct Item {  // a task, or a timer that is due
    Task task;
    uint32_t timer = UINT32_MAX;
    uint32_t generation = 0;
  };

  void Enqueue(Item item);
  // For a task from another loop of this process, which has come to the time `sent`.
  void EnqueueLater(Task task, Time sent);
  // The latest time that a turn of any loop has seen.
  Time Seen() const;
  void DropTasks();
  // Whose time passes: the lane that uses these files at the moment, or else this loop.
  const Process& Worked() const;
  void WantTurn(Duration delay = {});
  void RunTurn();
  void RunTurnEnd();
  void RunTask(Task& task);
  void RunItem(Item& item);
  void RunWork(uint32_t number);
  void FinishWork(uint32_t number);
  void Bury();
  void SetClockRate(int64_t ppm);
  void Arm(uint32_t slot);

  Host& host_;
  Process& main_;
  Process& core_;                      // the main loop for a lane, otherwise this
  std::vector<Process*> loops_{this};  // of the main loop only
  const Lane lane_;
  Process* active_ = nullptr;  // of the main loop only: the loop whose turn or job runs
  uint64_t serial_;
  Random random_;
  bool alive_ = true;
  bool has_lanes_ = false;
  bool paused_ = false;
  bool inspecting_ = false;
  CrashKind crash_kind_ = CrashKind::kProcess;
  uint64_t crash_at_file_operation_ = 0;      // 0: disabled
  std::optional<CrashKind> file_crash_kind_;  // none: the operation only fails
  uint64_t crash_at_task_ = 0;
  CrashKind task_crash_kind_ = CrashKind::kProcess;

  Clock own_clock_;
  Clock& clock_ = main_.own_clock_;
  mutable Duration spent_{0};  // by the running turn or job
  bool in_turn_ = false;
  bool running_ = false;  // a turn or a worker's job
  bool in_job_ = false;
  bool turn_wanted_ = false;
  Time busy_until_{};
  Time stalled_until_{};

  std::multimap<Time, Task> arriving_;  // from other loops
  std::vector<Item> inbox_;
  std::vector<Task> turn_end_;
  std::vector<Timer> timers_;
  std::vector<uint32_t> free_timers_;
  std::vector<class SimWorker*> workers_;  // by number; null once destroyed
  std::vector<uint32_t> held_work_;        // jobs that came due during a pause

  std::unique_ptr<FileSystem> files_;
  std::unique_ptr<Network> network_;
  Task on_death_;
};

// The file system of `process`, on its host's disk.
std::unique_ptr<FileSystem> NewFileSystem(Process& process);
// The network of `process`, on the world's fabric.
std::unique_ptr<Network> NewNetwork(Process& process);
// The same connection as `stream`, which is not started, on another loop of its process.
std::unique_ptr<Stream> MoveStream(std::unique_ptr<Stream> stream, Process& loop);

}  // namespace cairn::env::sim
