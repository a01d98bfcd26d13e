// Where the log of the process goes and how it looks: docs/operating/monitoring.md.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/log.h"

namespace cairn::config {

enum class LogFormat : uint8_t { kJson, kConsole, kText };

struct LogRotation {
  uint64_t max_bytes = 100 << 20;  // of one file
  uint32_t max_age_days = 0;       // of rotated files; 0: no limit
  uint32_t max_backups = 0;        // the number of rotated files; 0: no limit
};

struct LogConfig {
  log::Level level = log::Level::kInfo;
  std::optional<LogFormat> format = {};  // nullopt: text on a terminal, and JSON elsewhere
  std::vector<std::string> outputs;      // "stderr", "stdout" or paths; at least one
  std::optional<LogRotation> rotation = {};
  std::string audit_folder = {};  // empty: there is no audit log
  bool audit_access = false;
  uint64_t audit_bytes = 0;  // for each kind of line

  // The level of the lines that say that the member starts, serves and stops. They are no trouble,
  // but without them a log of warnings would hide both a crash and the end of a repair.
  log::Level milestones() const { return std::clamp(level, log::Level::kInfo, log::Level::kWarn); }
};

// Reads the value of --log-rotation-config-json. A mistake only adds to `warnings`. The defaults
// that replace it delete nothing.
LogRotation ReadLogRotation(std::string_view json, std::vector<std::string>* warnings);

}  // namespace cairn::config
