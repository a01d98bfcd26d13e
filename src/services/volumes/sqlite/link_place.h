// A link file is no database, so a copy of it would show and change the live volume. People copy a
// database for a trial or as a backup, and file systems do so in snapshots. But a link is also copied
// to the machines of its program. This tells the two apart, by where the link lies.
#pragma once

#include <set>
#include <string>
#include <string_view>

#include "src/base/status.h"

namespace cairn::volumes {

// `path` is the real one of the link, and `text` its contents. `names` has that path, and perhaps a
// symbolic link to it. `writable`: false if the file has opened only for reading. The error says what
// to do. A malformed link passes.
Status CheckPlace(const std::string& path, const std::set<std::string>& names,
                  std::string_view text, bool writable);

}  // namespace cairn::volumes
