// The arguments that `cairn run` and `cairn pair` have in common.
#pragma once

#include <string>
#include <string_view>

#include "src/services/frontend/client/options.h"
#include "src/services/frontend/command.h"

namespace cairn::primary {

// Exit statuses, as in a shell.
inline constexpr int kCannotExecute = 126;
inline constexpr int kNoSuchProgram = 127;

struct Arguments {
  client::Options cluster;
  std::string search_path;
  env::Duration lease_time{0};
};

inline constexpr frontend::Flag kStoreFlag = {
    "store", "NAME", "a named store, instead of the one that the endpoints serve"};

// Reads the flags for the connection, --store and --ttl. InvalidArgument: one line that says what to do.
Result<Arguments> ReadArguments(const frontend::Invocation& call);
// A number without a unit means seconds, as for `etcdctl lock --ttl`.
Result<env::Duration> ReadTime(const frontend::Invocation& call, std::string_view flag);

// Says why the program cannot be started, and returns the exit status.
int CannotStart(const Status& why);
// A Tell for stderr.
void TellUser(const std::string& line);

}  // namespace cairn::primary
