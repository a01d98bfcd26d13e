// Command: the one declaration of a command of `cairn`. The parser, the help, completion, man pages and
// docs/reference/commands.md all follow from it. docs/internals/adding.md has the steps.
//
//     Command  --Parse-->  Invocation  --Verb::run-->  exit status
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "src/base/status.h"
#include "src/services/frontend/call.h"

namespace cairn::config {
class FlagTable;
}

namespace cairn::frontend {

struct Invocation;
struct NewMember;    // new_member.h
struct Service;      // service.h
class SavedCluster;  // saved_cluster.h

// Users write it with one dash or two. Its value follows '=', or is the next word.
struct Flag {
  std::string_view names;  // "quota", or with further spellings "foreground|f"
  std::string_view value;  // a word for it, such as "SIZE"; empty for a switch
  std::string_view help;   // empty: it is accepted, but not shown
  std::string_view fallback = {};
};

struct FlagGroup {
  std::string_view verbs;  // that take these flags, with blanks between; empty: all
  std::vector<Flag> flags;
  std::string_view heading = {};  // empty: the help names the verbs
  // As for etcd's own programs: a value may be anything, also empty, and "--" hides no such flag.
  bool lenient = false;
};

struct Verb {
  // "create", or with an old spelling "create|add". A verb without a name runs if no other is given.
  std::string_view names;
  // With blanks between: NAME, [OPTIONAL], SEVERAL..., one|of|these, a --needed=FLAG, and at the end
  // "-- PROGRAM".
  std::string_view operands;
  std::string_view help;  // may be empty if it has no name
  // Returns the exit status. An error means that the command line is wrong, and says what to do.
  Result<int> (*run)(const Invocation&) = nullptr;
  bool own_syntax = false;  // it reads Invocation::arguments itself, by another program's rules
};

// The sections of `cairn help`, in its order.
enum class Task : uint8_t { kCluster, kData, kObjects, kPrograms, kRecovery, kAbout };

// In its texts, an empty line begins a paragraph.
struct Command {
  std::string_view name;
  Task task;
  std::string_view summary;
  std::string_view about;
  std::vector<Verb> verbs;
  std::vector<FlagGroup> flags = {};
  std::string_view example = {};  // lines for a shell
  std::string_view exit_status =
      "0 if it is done. 1 if not; the message says why. 2 if the command line is wrong.";
};

// Makes calls that need the role root of a running cluster, and waits for their answers. Errors say what
// to do.
class RootClient {
 public:
  virtual ~RootClient() = default;
  // For a request that may run twice. It tries all endpoints.
  virtual Result<std::string> Ask(const std::string& path, const std::string& request) = 0;
  // Sends the request once, to the member that has answered last.
  virtual Result<std::string> Tell(const std::string& path, const std::string& request) = 0;

  // The same for a declared call.
  template <class Request, class Answer>
  Result<Answer> Ask(const Call<Request, Answer>& call,
                     const std::type_identity_t<Request>& request = {}) {
    return ParseAnswer<Answer>(Ask(call.path, frontend::Serialize(request)));
  }
  template <class Request, class Answer>
  Result<Answer> Tell(const Call<Request, Answer>& call,
                      const std::type_identity_t<Request>& request = {}) {
    return ParseAnswer<Answer>(Tell(call.path, frontend::Serialize(request)));
  }
};

// A command line that fits its Command.
struct Invocation {
  struct Given {
    std::string_view name;  // its first spelling
    std::string value;      // "true" or "false" for a switch

    std::string Word() const { return "--" + std::string(name) + "=" + value; }
  };

  const Command* command = nullptr;
  const Verb* verb = nullptr;
  std::span<const std::string> arguments = {};    // behind the command's name
  std::span<const std::string> environment = {};  // "NAME=value"
  std::vector<std::string> operands = {};         // without the verb
  std::vector<Given> flags = {};                  // in the order given
  std::vector<std::string> program = {};          // after "--"
  // The services of this program, and the flags of `cairn server` with all of them.
  std::span<const Service> (*services)() = nullptr;
  const config::FlagTable* member_flags = nullptr;
  // Checks flags of `cairn server`, such as "--name=m1", as a first start does. InvalidArgument has
  // one line that says what to do.
  std::function<Result<NewMember>(std::span<const std::string> words)> read_member = {};
  // For a verb with client::ConnectionFlags.
  std::function<Result<std::unique_ptr<RootClient>>()> connect = {};
  // For such a verb that also has --from=FILE and RepositoryFlags. Null: neither is given.
  std::function<Result<std::shared_ptr<SavedCluster>>()> open_backup = {};

  // By the verb's first spelling.
  bool Is(std::string_view name) const;
  // A flag that the command lacks counts as not given.
  std::vector<std::string> All(std::string_view flag) const;
  bool Has(std::string_view flag) const { return !All(flag).empty(); }
  // The last value, or else the default.
  std::string Get(std::string_view flag) const;
  bool On(std::string_view flag) const { return Get(flag) == "true"; }
  // Empty if it is not set.
  std::string Variable(std::string_view name) const;
};

// Flags may come before, between and after the other words. `ls` is also spelled `list`, and `rm` also
// `remove` and `delete`. The result refers to all three parameters.
Result<Invocation> Parse(const Command& command, std::span<const std::string> arguments,
                         std::span<const std::string> environment = {});
// The error that lists the verbs.
Status NeedsVerb(const Command& command);

// Exit statuses.
inline constexpr int kFailed = 1;
inline constexpr int kBadCommandLine = 2;

// Writes "cairn: MESSAGE" to stderr. Returns `exit_status`.
int Complain(const std::string& message, int exit_status);
// Writes a line to stdout at once.
void Say(const std::string& line);

// Errors of src/net/tls name the server's flags. This names those of a command instead.
Status WithClientFlags(const Status& error);

}  // namespace cairn::frontend
