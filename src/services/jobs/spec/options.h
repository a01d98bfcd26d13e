// The command line of `cairn job run`, which is that of Hadoop Streaming.
#pragma once

#include <functional>
#include <span>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/services/jobs/spec/properties.h"

namespace cairn::jobs {

struct RunOptions {
  Properties properties = {};  // for MakeSpec
  bool background = false;
  bool verbose = false;
  bool help = false;  // nothing else is set then
};

// Reads a file of -conf.
using ReadConfFile = std::function<Result<std::string>(const std::string& path)>;
// Whether a local path exists. Such a name is then no pattern and no list, whatever it contains.
using PathExists = std::function<bool(const std::string& path)>;

// Options win over -D, and -D wins over -conf, in whatever order they come.
Result<RunOptions> ParseRunOptions(std::span<const std::string> arguments, const ReadConfFile& read,
                                   const PathExists& exists = {});

// The exit statuses of `cairn job run`.
enum ExitStatus : int {
  kJobSucceeded = 0,
  kJobFailed = 1,  // or the options are wrong
  kInputMissing = 2,
  kPropertyInvalid = 3,
  kOutputExists = 4,
  kNotSubmitted = 5,
  kTrackLost = 6,
};

}  // namespace cairn::jobs
