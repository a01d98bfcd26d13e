// World: the simulated world of one run. It owns the virtual time, one seed and one queue of
// events. Everything that happens on any machine starts with an event from that queue, on a single
// thread. The same seed and the same calls give the same run, which hash() proves.
//
// A Host is a machine: a disk, a clock and at most one Process at a time. A Process is one run of a
// program on it, and its executor, files and network end with it. Kill can end it at any point:
// between two events, between two tasks of a turn (CrashAtTask), or in the middle of its file
// operations (CrashAtFileOperation). The rest of the running task then has no effect.
//
// Time: an event runs only when its process is idle and not paused. A turn takes time: a little for
// each task, and as much as the disk needs for file operations. Events that arrive meanwhile are
// collected for the next turn, as in an epoll loop. What a turn sends leaves at the time that the
// turn has reached.
#pragma once

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <map>
#include <memory>
#include <queue>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/random.h"
#include "src/env/env.h"
#include "src/env/sim/disk.h"
#include "src/env/sim/network.h"

namespace cairn::env::sim {

class Host;
class Process;

enum class CrashKind : uint8_t {
  // kill -9: the page cache survives, and the kernel closes the connections.
  kProcess,
  // The disk keeps what Disk describes. Peers learn of the crash only when they contact the host
  // after its restart.
  kPower,
};

struct WorldOptions {
  DiskOptions disk;
  NetworkOptions network;
  Duration task_time = microseconds(1);
  Duration turn_time_max = microseconds(20);      // in addition to its tasks; random up to this
  Duration worker_start_max = microseconds(100);  // until a worker wakes up; random up to this
  // Work that is bounded by time reads NowExact after each step. So each reading costs this much.
  Duration step_time{0};
};

class World {
 public:
  explicit World(uint64_t seed, const WorldOptions& options = {});
  World(const World&) = delete;
  World& operator=(const World&) = delete;
  ~World();  // ends all running processes

  // Hosts exist as long as the world.
  Host& AddHost(std::string name);
  const std::vector<std::unique_ptr<Host>>& hosts() const { return hosts_; }

  Time now() const { return now_; }
  // Random numbers for the test harness. The network, disks and processes have their own
  // generators, derived from the same seed.
  Random& random() { return random_; }
  const WorldOptions& options() const { return options_; }
  Fabric& network() { return *fabric_; }
  // The host whose code is running. Null between events and in the world's own tasks.
  const Host* running() const { return running_; }

  // Runs `task` in the world, outside every process.
  void At(Time at, Task task);
  void After(Duration delay, Task task) { At(now_ + delay, std::move(task)); }

  // Runs one event. Returns false if there is none.
  bool Step();
  void RunUntil(Time end);
  void RunFor(Duration duration) { RunUntil(now_ + duration); }
  // Runs until `done` holds after an event (returns true) or until `end` (returns false).
  bool RunUntil(Time end, absl::FunctionRef<bool()> done);

  // Called after every turn and every worker's job of a process, before its death takes effect.
  void SetObserver(absl::AnyInvocable<void(Host&)> observer) { observer_ = std::move(observer); }

  // Covers every event so far, in order: its time, kind, place and bytes.
  uint64_t hash() const { return hash_; }
  uint64_t events() const { return events_; }

 private:
  friend class Host;
  friend class Process;
  friend class Fabric;
  friend class SimWorker;

  enum class Kind : uint8_t { kTask, kTurn, kTimer, kWork, kWorkDone };
  struct Event {
    Time at;
    uint64_t order;
    Kind kind;
    uint32_t slot;                          // of the task, timer or worker
    uint32_t generation;                    // of a timer's slot
    uint64_t process;                       // serial number; 0 for the world's own tasks
    bool operator<(const Event& o) const {  // the heap puts the greatest element on top
      return at != o.at ? at > o.at : order > o.order;
    }
  };

  void Push(Time at, Kind kind, uint64_t process, uint32_t slot, uint32_t generation);
  void Mix(uint64_t value) { hash_ = (hash_ ^ value) * 0x9e3779b97f4a7c15u, hash_ ^= hash_ >> 29; }
  Process* Living(uint64_t serial) const;
  void BuryTheDead();

  WorldOptions options_;
  Random random_;
  Random timing_;
  Time now_{};
  uint64_t order_ = 0;
  uint64_t hash_ = 0;
  uint64_t events_ = 0;
  uint64_t last_serial_ = 0;
  bool someone_died_ = false;
  bool stepping_ = false;
  const Host* running_ = nullptr;
  std::priority_queue<Event> queue_;
  std::vector<Task> tasks_;
  std::vector<uint32_t> free_tasks_;
  std::vector<std::unique_ptr<Host>> hosts_;
  std::map<uint64_t, std::unique_ptr<Process>> processes_;
  std::unique_ptr<Fabric> fabric_;
  absl::AnyInvocable<void(Host&)> observer_;
};

class Host {
 public:
  const std::string& name() const { return name_; }
  size_t index() const { return index_; }  // the position in World::hosts
  Disk& disk() { return disk_; }
  World& world() { return world_; }

  // Starts a process with `main` as its first task. There must not be one already.
  Process& Start(absl::AnyInvocable<void(Process&)> main);
  // Ends the process, if there is one: now, or when the running task returns.
  void Kill(CrashKind kind);
  // The running process. Null if there is none or it has already crashed.
  Process* process() const;
  // Like process(), but includes a process that has just crashed, until its death takes effect. For
  // observers.
  Process* observed() const { return process_; }
  // Whether the network gets no answer from this host: it lost power and has not started a process
  // since.
  bool power_off() const { return power_off_; }

  // From now on the clock of Now runs this many millionths faster than the world's. Negative:
  // slower.
  void SetClockRate(int64_t ppm);
  // The offset of this machine's wall clock.
  void SetWallClockOffset(Duration offset) { wall_offset_ = offset; }

 private:
  friend class World;
  friend class Process;
  Host(World& world, std::string name, size_t index, Random random);

  World& world_;
  std::string name_;
  size_t index_;
  Disk disk_;
  Duration wall_offset_{0};
  int64_t clock_rate_ = 0;
  bool power_off_ = false;  // the last process ended by power loss, and none has started since
  Process* process_ = nullptr;
};

// A random duration from 0 to `max`.
inline Duration Upto(Random& random, Duration max) {
  return Duration(static_cast<int64_t>(random.Below(static_cast<uint64_t>(max.count()) + 1)));
}

}  // namespace cairn::env::sim
