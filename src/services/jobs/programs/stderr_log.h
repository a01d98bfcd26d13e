// The stderr of programs: lines for the reporter, and a log of which the end is kept.
#pragma once

#include <mutex>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/services/jobs/core/counters.h"

namespace cairn::jobs {

// Of all programs of an attempt. Any thread may use it.
class StderrLog {
 public:
  void Append(std::string_view bytes);
  void SetStatus(std::string_view text);
  void Clear();
  std::string Tail() const;
  std::string status() const;

 private:
  mutable std::mutex mutex_;
  std::string tail_;
  std::string status_;
};

// Reads the stderr of one process, in pieces of any size.
class StderrReader {
 public:
  // A longer line is never one for the reporter.
  static constexpr size_t kMaxLineBytes = 4096;

  StderrReader(std::string_view reporter_prefix, StderrLog& log)
      : prefix_(reporter_prefix), log_(log) {}

  // An error: there are too many counters.
  Status Feed(std::string_view bytes);
  // Takes a last line without an ending.
  Status End();

  const Counters& counters() const { return counters_; }
  // The last few lines of this process, indented for a message. Empty if it wrote none.
  std::string LastLines() const;

 private:
  Status TakeLine();
  void Keep(std::string_view bytes);

  const std::string prefix_;
  StderrLog& log_;
  std::string line_;
  bool line_too_long_ = false;  // its beginning is already in the log
  std::string recent_;
  Counters counters_;
};

}  // namespace cairn::jobs
