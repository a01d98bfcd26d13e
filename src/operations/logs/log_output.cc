#include "src/operations/logs/log_output.h"

#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <csignal>
#include <utility>

namespace cairn::logging {
namespace {

// A pipe that polls as writable accepts this much without blocking.
constexpr size_t kAtomicBytes = PIPE_BUF;

}  // namespace

LogOutput::LogOutput(int fd, size_t buffer_bytes, DroppedLine dropped_line)
    : fd_(fd),
      buffer_bytes_(buffer_bytes),
      dropped_line_(std::move(dropped_line)),
      wake_(::eventfd(0, EFD_CLOEXEC)) {}

LogOutput::~LogOutput() {
  const uint64_t one = 1;
  (void)!::write(wake_, &one, sizeof one);
  if (drain_.joinable()) drain_.join();
  WritePending();
  ::close(wake_);
}

// Other processes may share the descriptor (a terminal, a common log), so it must not be made
// non-blocking. Instead it is polled first, and written at most what it accepts then.
size_t LogOutput::WriteNow(std::string_view bytes) {
  size_t written = 0;
  while (written < bytes.size()) {
    pollfd ready{fd_, POLLOUT, 0};
    if (::poll(&ready, 1, 0) <= 0) break;
    const size_t piece = std::min(bytes.size() - written, kAtomicBytes);
    const ssize_t n = ::write(fd_, bytes.data() + written, piece);
    if (n < 0 && errno == EINTR) continue;
    if (n < 0 && errno == EAGAIN) break;
    if (n < 0)
      return bytes.size();  // a full disk or a closed reader: there is nowhere to report it
    written += static_cast<size_t>(n);
  }
  return written;
}

void LogOutput::WritePending() {
  pending_.erase(0, WriteNow(pending_));
  if (!pending_.empty() || dropped_ == 0) return;
  pending_ = dropped_line_(std::exchange(dropped_, 0));
  pending_.erase(0, WriteNow(pending_));
}

void LogOutput::Write(std::string_view line) {
  const std::lock_guard lock(mutex_);
  if (!draining_) {
    line.remove_prefix(WriteNow(line));
    if (line.empty()) return;
    // Part of the line may already be written, so the rest is kept, however long it is.
    pending_.assign(line);
    draining_ = true;
    if (drain_.joinable()) drain_.join();  // the previous thread, which has ended
    // Signals belong to the threads that wait for them.
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    drain_ = std::thread([this] { Drain(); });
    pthread_sigmask(SIG_SETMASK, &before, nullptr);
    return;
  }
  if (dropped_ > 0 || pending_.size() + line.size() > buffer_bytes_) {
    ++dropped_;
  } else {
    pending_ += line;
  }
}

void LogOutput::Drain() {
  for (;;) {
    pollfd ready[] = {{fd_, POLLOUT, 0}, {wake_, POLLIN, 0}};
    if (::poll(ready, 2, -1) < 0 && errno != EINTR) return;
    const std::lock_guard lock(mutex_);
    if (ready[1].revents != 0) return;  // shutdown: the destructor writes the rest
    WritePending();
    if (!pending_.empty()) continue;
    draining_ = false;
    return;
  }
}

}  // namespace cairn::logging
