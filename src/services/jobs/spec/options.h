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

// How the words of a command line are meant. The functions may be empty.
struct Dialect {
  bool hadoop = false;  // commands have no shell, and messages are in the form of Hadoop's log
  // Gives a path its meaning. `local`: it is on this machine, unless it has a scheme.
  std::function<Result<std::string>(const std::string& path, bool local)> resolve = {};
  std::function<std::string(std::string_view name)> variable = {};  // of the environment
};

// Options win over -D, and -D wins over -conf, in whatever order they come.
Result<RunOptions> ParseRunOptions(std::span<const std::string> arguments, const ReadConfFile& read,
                                   const PathExists& exists = {}, const Dialect& dialect = {});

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
