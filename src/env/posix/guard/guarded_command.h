// GuardedCommand: a command that cannot outlive its deadline (guard.h). It gets the descriptors,
// the terminal and the signals of this process.
#pragma once

#include <absl/functional/any_invocable.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/env/posix/descriptor.h"
#include "src/env/posix/fd_watch.h"
#include "src/env/posix/guard/guard.h"
#include "src/env/posix/guard/health_check.h"

namespace cairn::env::posix {

class GuardedCommand {
 public:
  struct Events {
    // Before the start, a signal has asked this process to end.
    absl::AnyInvocable<void(int signal)> interrupted;
    // Comes once. No process of the command is left.
    absl::AnyInvocable<void(const GuardReport&)> ended;
  };

  // Starts the guard, but not yet the command. Call it before any thread starts: it forks, and it
  // blocks the signals that it passes on. `loop` must outlive the result. `stop_timeout`: for the
  // processes that outlive the command.
  static Result<std::unique_ptr<GuardedCommand>> Prepare(Loop& loop, ChildOptions command,
                                                         Duration stop_timeout, Events events);
  GuardedCommand(const GuardedCommand&) = delete;
  GuardedCommand& operator=(const GuardedCommand&) = delete;
  // Kills the command, and waits for that.
  ~GuardedCommand();

  // `variables` are NAME=VALUE, and replace those of the same name.
  void Start(const std::vector<std::string>& variables, GuardDeadline deadline);
  void Extend(GuardDeadline deadline) { Send({.deadline = deadline}); }
  // After Start. The checks end when the command is asked to stop. Before `failed`, it gets SIGTERM.
  void CheckHealth(Loop& loop, HealthCheck::Options options,
                   const std::function<void(std::string why)>& failed);
  // Whether SIGTERM or SIGINT was passed on.
  bool asked_to_stop() const { return asked_to_stop_; }
  // `ended` follows.
  void Kill();

 private:
  explicit GuardedCommand(Events events) : events_(std::move(events)) {}
  void Send(const GuardOrder& order, const std::string& tail = "");
  void OnSignal();
  void OnReport();
  int Reap();

  Events events_;
  std::vector<int> inherited_children_;  // from before the exec of this process
  bool at_terminal_ = false;             // then the command is in our process group
  bool started_ = false;
  bool asked_to_stop_ = false;
  int guard_ = 0;  // its pid; 0 once it is reaped
  Descriptor socket_;
  Descriptor signals_;
  std::optional<FdWatch> socket_watch_;
  std::optional<FdWatch> signal_watch_;
  std::optional<HealthCheck> health_;
};

}  // namespace cairn::env::posix
