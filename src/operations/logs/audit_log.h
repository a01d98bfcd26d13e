// The files of the audit log. Each kind of line has its own buffer, file and rotation, so a flood of
// one kind pushes out no other. A thread writes them, and nobody waits for it.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/audit.h"
#include "src/operations/logs/log_sink.h"

namespace cairn::logging {

// While it lives, it is audit::sink. Its destructor writes what still waits.
class AuditLog : public audit::Sink {
 public:
  // Null if `config` asks for none. `names` outlives it.
  static Result<std::unique_ptr<AuditLog>> Open(const config::LogConfig& config, UnixClock clock,
                                                const LogNames& names);
  virtual ~AuditLog() = default;
};

// The paths of the files whose lines have this value in the field `kind`. An empty one means all.
std::vector<std::string> AuditFilesOf(const std::string& folder, std::string_view kind);

// For commands that write an audit log without a loop or a login.
int64_t UnixNow();
std::string UserOfProcess();

}  // namespace cairn::logging
