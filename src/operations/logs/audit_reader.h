// Reads the audit log backwards, a page at a time. It blocks, so run it on a worker.
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/env/file.h"

namespace cairn::logging {

struct AuditQuery {
  std::vector<std::string> paths;  // of logs; their rotated parts are read too
  // Words that a line must all have, in any case. FIELD=TEXT asks for exactly that value.
  std::string filter = {};
  std::string from = {};  // AuditPage::next of the same paths; empty: the newest line
  size_t most_lines = 100;
  size_t most_page_bytes = 512 << 10;
  size_t most_read_bytes = 16 << 20;
};

struct AuditPage {
  std::vector<std::string>
      lines;            // the newest first; a crash or another program may leave any text
  std::string next;     // empty: nothing is older; it survives a rotation
  std::string reached;  // the time of the oldest line that was read
};

// A page may be short or empty although older lines match, because one call reads only so much.
// Links and pipes are skipped.
Result<AuditPage> ReadAuditPage(env::FileSystem& files, const AuditQuery& query);

}  // namespace cairn::logging
