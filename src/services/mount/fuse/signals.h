// The kernel interrupts a request for any signal, and does not name it. /proc does.
#pragma once

#include <cstdint>
#include <string_view>

namespace cairn::mount {

enum class PendingSignal : uint8_t {
  kRoutine,  // such as SIGCHLD or a handled timer: the program expects a call on a file to go on
  kUrgent,   // SIGINT, SIGTERM, SIGHUP or SIGQUIT with a handler
  kFatal,
};

// `status` is the text of /proc/THREAD/status. If it lacks the signals, the result is kRoutine:
// a needless wait ends with the outage, but a needless EINTR can crash a database.
PendingSignal PendingSignalIn(std::string_view status);
PendingSignal PendingSignalOf(uint32_t thread);

// Whether /proc/THREAD is the thread of a request. The kernel gives 0 for a thread outside the
// mount's namespace of process ids, and /proc may belong to another namespace.
bool IsInProc(uint32_t thread);

}  // namespace cairn::mount
