// LogOutput: a file, pipe or terminal that takes log lines and never blocks the writer. See
// log_sink.h.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>

namespace cairn::logging {

class LogOutput {
 public:
  // Formats the line that says how many lines were dropped.
  using DroppedLine = std::function<std::string(uint64_t lines)>;

  // `fd` stays open for as long as this object lives.
  LogOutput(int fd, size_t buffer_bytes, DroppedLine dropped_line);
  LogOutput(const LogOutput&) = delete;
  LogOutput& operator=(const LogOutput&) = delete;
  // Writes the buffered lines if the output accepts them immediately.
  ~LogOutput();

  // From any thread. `line` includes its line feed.
  void Write(std::string_view line);

 private:
  // The lock must be held. Writes what the output accepts immediately and returns the number of
  // bytes.
  size_t WriteNow(std::string_view bytes);
  void WritePending();
  void Drain();  // the thread: runs while lines are waiting

  const int fd_;
  const size_t buffer_bytes_;
  const DroppedLine dropped_line_;

  std::mutex mutex_;
  std::string pending_;  // everything after the first byte that the output did not accept
  uint64_t dropped_ = 0;
  bool draining_ = false;
  std::thread drain_;
  int wake_;  // an eventfd that ends the thread
};

}  // namespace cairn::logging
