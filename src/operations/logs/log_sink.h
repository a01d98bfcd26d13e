// The log of the process: one line for each event (log_line.h), to each of its outputs.
//
// The logging thread writes the line itself, before Write returns, as long as the output accepts
// it. So the last lines of a crashing process are not lost in a queue.
//
// A blocked output (a pipe whose reader has stopped, a paused terminal) never blocks that thread,
// which may be the event loop. Lines then wait in a bounded buffer, which another thread writes.
// Lines that do not fit are dropped, and their number is logged once the output accepts lines
// again.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>

#include "src/base/log.h"
#include "src/base/status.h"
#include "src/config/log_flags.h"
#include "src/operations/logs/log_names.h"

namespace cairn::logging {

// Nanoseconds since 1970. Called on any thread.
using UnixClock = std::function<int64_t()>;

// The buffer for an output that accepts nothing.
inline constexpr size_t kLogBufferBytes = 256 << 10;

// Opens the outputs, which stay open while the sink exists. At the end, buffered lines are written
// as far as the output accepts them immediately. InvalidArgument names a file that cannot be
// opened. `names` outlives the sink.
Result<log::Sink> MakeLogSink(const config::LogConfig& config, UnixClock clock,
                              const LogNames& names);

bool LogsTextToStderr(const config::LogConfig& config);

}  // namespace cairn::logging
