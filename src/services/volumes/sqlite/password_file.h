// Decides whether a link may send a file as its password (docs/using/sqlite.md#passwords).
#pragma once

#include <string>

#include "src/services/volumes/session/link.h"

namespace cairn::volumes {

// A path of a link that lies in `folder`. An empty one stays empty.
std::string InFolder(const std::string& folder, const std::string& path);

// Completes a link without endpoints from the client file, and returns its password. That is empty if
// it has none. `followed` gets that client file. InvalidArgument: the message says what to change.
Result<std::string> ReadLogin(LinkFile& link, const std::string& link_path,
                              config::ClientFile* followed);

// Empty if it is not set.
std::string VariableOfProgram(const char* name);

}  // namespace cairn::volumes
