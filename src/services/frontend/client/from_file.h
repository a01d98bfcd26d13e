// What commands take from the client file. ReadOptions has the rules for the client port.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/services/frontend/client/options.h"

namespace cairn::config {
struct ClientFile;
}

namespace cairn::client {

// Brings a file from `cairn login` up to date, once for each process, and says on stderr if its login
// has ended. All callers with that file get the same object.
std::shared_ptr<LiveFile> Enliven(const config::ClientFile& file, const std::string& home,
                                  env::Duration timeout);

// ReadOptions for a command that gets a login, and so must not use the file's.
Result<Options> ReadOptionsWithoutFileLogin(const frontend::Invocation& call);

// For clients of this cluster's S3: `environment`, with the file's values for the variables AWS_... that
// it lacks. It gets none if `endpoints` or a variable names another gateway than the file does.
Result<std::vector<std::string>> WithFileVariables(std::span<const std::string> environment,
                                                   std::string_view endpoints);

// The environment of the call, in which its --client-file has become the variable.
std::vector<std::string> EnvironmentOf(const frontend::Invocation& call);

}  // namespace cairn::client
