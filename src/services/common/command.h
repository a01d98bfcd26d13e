// Command: a command of `cairn` that a service brings, such as `cairn migrate`.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"

namespace cairn::frontend {

struct NewMember;  // new_member.h

// Makes calls that need the role root of a running cluster, and waits for their answers. Errors say what
// to do.
class RootClient {
 public:
  virtual ~RootClient() = default;
  // For a request that may run twice. It tries all endpoints.
  virtual Result<std::string> Ask(const std::string& path, const std::string& request) = 0;
  // Sends the request once, to the member that has answered last.
  virtual Result<std::string> Tell(const std::string& path, const std::string& request) = 0;
};

struct Invocation {
  std::span<const std::string> arguments;    // behind the command's name
  std::span<const std::string> environment;  // "NAME=value"
  // Checks flags of `cairn server`, such as "--name=m1", as a first start does. InvalidArgument has
  // one line that says what to do.
  std::function<Result<NewMember>(std::span<const std::string> flags)> read_member = {};
  // Reads the flags of client::ReadOptions, and appends all other arguments to `rest`.
  std::function<Result<std::unique_ptr<RootClient>>(std::vector<std::string>* rest)> connect = {};
};

struct Command {
  std::string_view name;
  std::string_view summary;       // its lines in `cairn help`
  std::string (*usage)();         // for `cairn help NAME`, and for --help among the arguments
  int (*run)(const Invocation&);  // returns the exit status
};

// Exit statuses.
inline constexpr int kFailed = 1;
inline constexpr int kBadCommandLine = 2;

// Writes "cairn: MESSAGE" to stderr. Returns `exit_status`.
int Complain(const std::string& message, int exit_status);
// Writes a line to stdout at once.
void Say(const std::string& line);

// "--name=value" or "--name", with one dash or two.
struct Flag {
  std::string name;
  std::optional<std::string> value;
};
Flag SplitFlag(std::string_view argument);

// Errors of src/net/tls name the server's flags. This names those of a command instead.
Status WithClientFlags(const Status& error);

}  // namespace cairn::frontend
