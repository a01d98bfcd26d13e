// What /proc says about the thread behind a request. For example, the kernel interrupts a request
// for any signal, and does not name it.
#pragma once

#include <cstdint>
#include <string>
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
// The text of /proc/THREAD/NAME. It is empty if the thread is not there, or the file is forbidden.
std::string ReadThreadFile(uint32_t thread, const std::string& name);

// Whether Yama lets the mount read the files that only a thread's tracer may read. Yama logs each
// refusal, and for that takes a lock of the thread's process, whose holder may wait for the mount.
bool YamaAllowsTracing();
// The same from the texts of /proc/sys/kernel/yama/ptrace_scope and /proc/self/status.
bool YamaAllowsTracing(std::string_view scope, std::string_view own_status);

}  // namespace cairn::mount
