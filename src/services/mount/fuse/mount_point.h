// The folder of a mount, and the guard of its connection to the kernel.
#pragma once

#include <sys/types.h>

#include <optional>
#include <string>

#include "src/base/status.h"

namespace cairn::mount {

// Checks that this process can mount on `folder`, and returns its real path. It takes away a mount
// of Cairn whose process has died. An error says what to do.
Result<std::string> PrepareMountPoint(const std::string& folder);

// The device of the uppermost mount on this real path, if that is one of Cairn. It sends no request.
std::optional<dev_t> CairnMountAt(const std::string& path);

// A process that aborts the connection when the thread that made it dies.
//
// The kernel does that by itself once the whole process is gone. But a thread that drops pages waits
// for unanswered reads, and cannot be killed meanwhile. So it and the readers would wait for ever.
//
// The dead mount stays in place. Programs get ENOTCONN, and do not write to the folder below it.
class ConnectionGuard {
 public:
  // The process keeps the descriptor `kept`, unless that is -1. On return, it has closed all others.
  ConnectionGuard(const std::string& path, dev_t device, int kept);
  ConnectionGuard(const ConnectionGuard&) = delete;
  ConnectionGuard& operator=(const ConnectionGuard&) = delete;
  ~ConnectionGuard();

  // False if the system has refused another process.
  bool runs() const { return pid_ > 0; }

 private:
  pid_t pid_ = -1;
};

}  // namespace cairn::mount
