// One line of the log. The first two formats are those that etcd's tools expect.
//
//   json     {"level":"info","ts":"2026-11-22T10:00:00.000000Z","msg":"became leader","term":7}
//   console  2026-11-22T10:00:00.000000Z	INFO	became leader	{"term":7}
//   text     2026-11-22T10:00:00.000Z INFO  m1(8e9e05c52164694d) became leader  term=7
//
// Each line names the member that writes it. A field that holds the id of a member gets its name
// too: "peer":"91bc3c398fb3c146","peer-name":"m2".
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "src/base/log.h"
#include "src/config/log_flags.h"
#include "src/operations/logs/log_names.h"

namespace cairn::logging {

struct LogEvent {
  int64_t unix_nanos = 0;
  log::Level level = log::Level::kInfo;
  std::string_view message;
  std::span<const log::Field> fields;
};

// One line, with its line feed.
std::string FormatLogLine(config::LogFormat format, const LogEvent& event, const LogNames& names);

// "2026-11-22T10:00:00.123Z", with 0 to 9 digits after the seconds.
std::string Timestamp(int64_t unix_nanos, size_t digits);

}  // namespace cairn::logging
