#include "src/services/mount/fuse/signals.h"

#include <linux/capability.h>
#include <signal.h>
#include <unistd.h>

#include <charconv>
#include <fstream>
#include <optional>
#include <string>

namespace cairn::mount {
namespace {

constexpr uint64_t SignalBit(int signal) { return uint64_t{1} << (signal - 1); }

// These ask a program to end. With any other handler, such as a timer's, it expects the call to go on.
constexpr uint64_t kUrgentSignals =
    SignalBit(SIGINT) | SignalBit(SIGTERM) | SignalBit(SIGHUP) | SignalBit(SIGQUIT);
// These kill nobody. If a real-time signal, from 32 on, does, the kernel shows it as SIGKILL.
constexpr uint64_t kRoutineSignals = SignalBit(SIGCHLD) | SignalBit(SIGURG) | SignalBit(SIGWINCH) |
                                     SignalBit(SIGPROF) | SignalBit(SIGVTALRM) | SignalBit(SIGIO) |
                                     SignalBit(SIGCONT) | SignalBit(SIGSTOP) | SignalBit(SIGTSTP) |
                                     SignalBit(SIGTTIN) | SignalBit(SIGTTOU) | ~(SignalBit(32) - 1);

std::optional<uint64_t> BitSet(std::string_view status, std::string_view label) {
  const size_t at = status.find(label);
  if (at == std::string_view::npos) return std::nullopt;
  uint64_t set = 0;
  std::from_chars(status.data() + at + label.size(), status.data() + status.size(), set, 16);
  return set;
}

std::string ReadProcFile(const std::string& path) {
  std::ifstream file("/proc/" + path);
  std::string text;
  std::getline(file, text, '\0');
  return text;
}

}  // namespace

PendingSignal PendingSignalIn(std::string_view status) {
  const std::optional<uint64_t> own = BitSet(status, "\nSigPnd:\t");
  if (!own) return PendingSignal::kRoutine;
  const uint64_t pending = (*own | BitSet(status, "\nShdPnd:\t").value_or(0)) &
                           ~BitSet(status, "\nSigBlk:\t").value_or(0) & ~kRoutineSignals;
  const uint64_t caught = BitSet(status, "\nSigCgt:\t").value_or(0);
  if ((pending & ~caught) != 0) return PendingSignal::kFatal;
  return (pending & kUrgentSignals) != 0 ? PendingSignal::kUrgent : PendingSignal::kRoutine;
}

PendingSignal PendingSignalOf(uint32_t thread) {
  return PendingSignalIn(ReadThreadFile(thread, "status"));
}

bool IsInProc(uint32_t thread) {
  const std::string own_line = "\nPid:\t" + std::to_string(::getpid()) + "\n";
  return thread != 0 && ReadProcFile("self/status").find(own_line) != std::string::npos;
}

std::string ReadThreadFile(uint32_t thread, const std::string& name) {
  return IsInProc(thread) ? ReadProcFile(std::to_string(thread) + "/" + name) : "";
}

bool YamaAllowsTracing() {
  return YamaAllowsTracing(ReadProcFile("sys/kernel/yama/ptrace_scope"),
                           ReadProcFile("self/status"));
}

bool YamaAllowsTracing(std::string_view scope, std::string_view own_status) {
  if (scope.empty() || scope.starts_with('0')) return true;
  const uint64_t capabilities = BitSet(own_status, "\nCapEff:\t").value_or(0);
  return !scope.starts_with('3') && (capabilities & (uint64_t{1} << CAP_SYS_PTRACE)) != 0;
}

}  // namespace cairn::mount
