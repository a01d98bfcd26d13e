// Decides whether a link may send a file as its password (docs/using/sqlite.md#passwords).
#pragma once

#include <string>

#include "src/services/volumes/session/link.h"

namespace cairn::volumes {

// A path of a link that lies in `folder`. An empty one stays empty.
std::string InFolder(const std::string& folder, const std::string& path);

// Empty if the link names no password. InvalidArgument: the message says what to change.
Result<std::string> ReadPasswordFile(const LinkFile& link, const std::string& link_path);

}  // namespace cairn::volumes
