// Protobuf logs every invalid UTF-8 text from clients, in its own format. Clients could flood the log.
#pragma once

#include <google/protobuf/stubs/common.h>

// From release 22 on, it logs through Abseil.
#if GOOGLE_PROTOBUF_VERSION >= 4022000
#include <absl/log/globals.h>
#else
#include <google/protobuf/stubs/logging.h>
#endif

namespace cairn::logging {

inline void SilenceProtobuf() {
#if GOOGLE_PROTOBUF_VERSION >= 4022000
  absl::SetMinLogLevel(absl::LogSeverityAtLeast::kFatal);
#else
  google::protobuf::SetLogHandler(nullptr);
#endif
}

}  // namespace cairn::logging
