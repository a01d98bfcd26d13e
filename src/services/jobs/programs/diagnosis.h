// Finds the program of a command, and says why it cannot run or may have failed. The system's own
// errors mislead: a script with CRLF in its first line is "not found".
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/services/jobs/spec/spec.h"

namespace cairn::jobs {

struct ProgramSearch {
  std::string working_folder;
  std::string path;                                           // $PATH
  std::string callers_folder;                                 // may be empty
  std::function<bool(const std::string& path)> visible = {};  // to programs; empty: all is
};

struct FoundProgram {
  std::string program;  // absolute
  std::vector<std::string> argv;
};

// FailedPrecondition has the cause and the cure. Each program of a plain pipe is checked, because the
// shell reports only the last one's failure.
Result<FoundProgram> FindStepsProgram(const Step& step, const ProgramSearch& search);

// Sentences about what may have caused the exit status. May be empty.
std::string AdviceOnFailure(const Step& step, const ProgramSearch& search, int status,
                            bool wrote_stderr);

}  // namespace cairn::jobs
