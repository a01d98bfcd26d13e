// Background: turns the command into a daemon. The original process waits until the daemon is ready,
// so a mount that cannot begin still has an error and an exit status.
#pragma once

#include <optional>

#include "src/env/posix/descriptor.h"

namespace cairn::mount {

class Background {
 public:
  // Call it before any thread starts. In the original process it returns the exit status.
  std::optional<int> Fork();
  // Lets the original process end. From now on the log goes to syslog. Without Fork it does nothing.
  void TellReady();

 private:
  env::posix::Descriptor ready_;
};

// Lines from level kInfo up, with the time.
void LogToStderr();

}  // namespace cairn::mount
