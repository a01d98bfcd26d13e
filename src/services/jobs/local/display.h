// Display: shows a running job on stderr. A terminal gets a bar with the time left. Anything else
// gets a plain line every few seconds.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "src/services/jobs/core/counters.h"

namespace cairn::jobs {

struct PhaseProgress {
  uint32_t tasks = 0;
  uint32_t done = 0;
  double fraction = 0;  // of all its work, with that of running tasks
};

struct JobProgress {
  PhaseProgress maps;
  PhaseProgress reduces;
};

// For one thread at a time. Texts may come from programs: control characters are replaced.
class Display {
 public:
  // The job's time begins now. `as_hadoop`: it writes lines of Hadoop's log, which mrjob reads.
  explicit Display(bool as_hadoop);
  Display(const Display&) = delete;
  Display& operator=(const Display&) = delete;
  ~Display();  // removes the bar

  // Call it as often as you like, and a few times a second.
  void Update(const JobProgress& progress);
  // Writes "cairn: TEXT" above the bar. It may have several lines.
  void Note(std::string_view text);
  void Began(const std::string& id);
  // Call it before writing to stdout, which may be the same terminal.
  void ClearBar();
  // Replaces the bar by the counters, and by a line with the time that the job took.
  void Succeeded(const Counters& counters, std::string_view output);

 private:
  using Clock = std::chrono::steady_clock;

  const bool as_hadoop_;
  const bool terminal_;
  const Clock::time_point began_ = Clock::now();
  Clock::time_point shown_ = began_;
  std::string line_;  // the last one that was shown
  bool bar_visible_ = false;
  // How far the job was when the first progress of the current phase was seen.
  struct Mark {
    Clock::time_point time;
    double fraction = 0;
    bool reducing = false;
  };
  std::optional<Mark> mark_;
};

// The counters by group, as lines.
std::string CountersText(const Counters& counters);

}  // namespace cairn::jobs
