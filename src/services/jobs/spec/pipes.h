// Finds a failed stage in the pipes of a shell command. `sh` reports only the last stage's status,
// and not every `sh` has pipefail. So each stage gets a subshell that reports its end.
//
// That subshell holds the stage's stdin and stdout until it has reported. So a stage whose output is
// read to the end reports before its reader. One that reports after its reader was no longer needed,
// as before `head`. It has not failed, whether SIGPIPE has killed it or it has exited on EPIPE.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::jobs {

inline constexpr int kStageReportDescriptor = 9;

struct PipeStage {
  std::string command;
  bool last = false;  // of its pipe
  bool ends_script = false;
};

struct WatchedPipes {
  std::string script;  // for `sh -c`; the command itself if there are no stages
  std::vector<PipeStage> stages;
  // False: a pipe may be unwatched. It is inside a substitution, or the command has syntax that is
  // not understood here.
  bool complete = false;
  bool is_grep = false;  // and nothing else, as in `grep a 2> /dev/null`
};

// The place of SCRIPT in words such as `sh -c SCRIPT`.
std::optional<size_t> ScriptAmong(std::span<const std::string> words);

WatchedPipes WatchPipes(std::string_view command);

struct FailedStage {
  size_t index = 0;
  int status = 0;  // as a shell reports it
};

// Reads what a script writes to its descriptor. In a loop, each stage reports many times.
class StageReports {
 public:
  // `stages` outlive it.
  StageReports(std::span<const PipeStage> stages, int highest_good_status)
      : stages_(stages), highest_good_status_(highest_good_status), ends_(stages.size()) {}

  void Feed(std::string_view bytes);
  // The first stage that has failed. Last stages are left to the shell. A grep that has found
  // nothing has not failed.
  const std::optional<FailedStage>& failed() const { return failed_; }
  // Whether the script's status 1 is that of such a grep.
  bool ends_with_empty_grep() const { return ends_with_empty_grep_; }

 private:
  void TakeLine(std::string_view line);

  const std::span<const PipeStage> stages_;
  const int highest_good_status_;
  std::vector<uint64_t> ends_;  // of each stage
  std::string line_;
  std::optional<FailedStage> failed_;
  bool ends_with_empty_grep_ = false;
};

// Whether status 1 of this command only says that it has found nothing.
bool IsGrep(std::span<const std::string> words);

}  // namespace cairn::jobs
