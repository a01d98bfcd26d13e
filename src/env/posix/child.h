// Child: a program that this process has started. Any thread may start one. Needs Linux 5.3.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/base/status.h"
#include "src/env/posix/descriptor.h"

namespace cairn::env::posix {

// Both ends block, and are closed by exec.
struct PipeEnds {
  Descriptor read;
  Descriptor write;
};
Result<PipeEnds> MakePipe();

// A small process that kills the children's process groups when this process dies, even by
// SIGKILL. The parent-death signal alone would reach the children, but not theirs. Start it early,
// because it is a fork that keeps the memory of that moment. It must outlive its children.
class Guardian {
 public:
  static constexpr size_t kMaxChildren = 4096;  // at the same time

  static Result<std::unique_ptr<Guardian>> Start();
  Guardian(const Guardian&) = delete;
  Guardian& operator=(const Guardian&) = delete;
  ~Guardian();

 private:
  friend class Child;
  struct Groups;

  Guardian(Groups* groups, Descriptor alive, int pid)
      : groups_(groups), alive_(std::move(alive)), pid_(pid) {}

  Groups* const groups_;  // in memory that both processes share
  Descriptor alive_;      // a pipe whose end the guardian waits for
  const int pid_;
};

struct ChildOptions {
  struct Passed {
    int as;    // its number in the child
    int ours;  // stays ours to close
  };
  struct Limit {
    int resource;    // RLIMIT_AS and so on
    uint64_t value;  // soft and hard; lowered to our own hard limit
  };

  std::string program;                   // a path, see FindProgram; relative to `folder`
  std::vector<std::string> argv;         // with argv[0]
  std::vector<std::string> environment;  // NAME=VALUE; the child gets no others
  std::string folder;                    // its working directory; empty: ours
  // The child gets no others. Those of 0, 1 and 2 that are not named are /dev/null.
  std::vector<Passed> descriptors;
  // Then signals reach its descendants too, and the terminal's Ctrl-C reaches none of them.
  bool own_group = true;
  bool own_session = false;  // it then has no terminal; needs `own_group`
  // The child gets it when the THREAD that started it ends. 0: none. 9 is SIGKILL.
  int parent_death_signal = 9;
  Guardian* guardian = nullptr;  // needs `own_group`
  std::vector<Limit> limits;
  std::string control_group;  // a folder of cgroup v2 that it joins before exec; empty: ours
  int nice = 0;               // added to ours
};

struct ChildExit {
  int status = 0;  // if `signal` is 0
  int signal = 0;  // that killed it

  bool ok() const { return status == 0 && signal == 0; }
  // As a shell reports it: 128 plus the signal.
  int ShellStatus() const { return signal != 0 ? 128 + signal : status; }
  // "ended with status 3", "was killed by signal 9 (Killed)".
  std::string ToString() const;
};

// One thread at a time may use it.
class Child {
 public:
  // Returns once the program runs, with no signal blocked or ignored. Otherwise the error names the
  // step that failed, and `exec_error` gets errno if that step was exec.
  static Result<std::unique_ptr<Child>> Start(const ChildOptions& options,
                                              int* exec_error = nullptr);
  Child(const Child&) = delete;
  Child& operator=(const Child&) = delete;
  // Kills it and its group, and waits for it.
  ~Child();

  int pid() const { return pid_; }
  // Becomes readable when the child has ended. For poll and epoll.
  int pidfd() const { return pidfd_.get(); }

  // To its whole group, if it has its own. That works after its end too: its id stays reserved as
  // long as this object lives, so a signal never reaches a stranger.
  void Signal(int signal);
  // To the child alone.
  void SignalLeader(int signal);
  // Nothing while it runs.
  std::optional<ChildExit> Poll();
  ChildExit Wait();

 private:
  Child() = default;

  int pid_ = -1;
  bool own_group_ = false;
  Descriptor pidfd_;
  std::atomic<int>* guarded_ = nullptr;  // its place in the guardian's table
};

// The first executable file of this name in the folders of `search_path`, which is like $PATH. A
// name with a slash is returned as it is.
std::optional<std::string> FindProgram(std::string_view name, std::string_view search_path);

}  // namespace cairn::env::posix
