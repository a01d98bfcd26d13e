// The commands of a volume (docs/reference/formats/records.md#volumes). Each has the time of the
// member that proposes it, because applying must not read a clock.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <map>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/services/volumes/format/messages.h"
#include "src/store/auth/directory.h"
#include "src/store/command/command.h"

namespace cairn::volumes {

inline constexpr command::Kind kRequestCommand{120};  // a program's Write or Abort
inline constexpr command::Kind kUndoCommand{121};     // id, time
inline constexpr command::Kind kPinCommand{122};      // revision, its end, time
inline constexpr command::Kind kTrimCommand{123};     // revision, time
inline constexpr command::Kind kKeepCommand{124};     // milliseconds
inline constexpr command::Kind kAgesCommand{125};     // a revision and its age, for some commits
// A request that the alarm NOSPACE does not refuse, unless it makes the file larger.
inline constexpr command::Kind kInPlaceCommand{126};

inline constexpr command::Kind kWritersCommand{119};  // its leader's term, and a WriterList
// The sessions that may hold the lock, each with the first tag of the stream on which it has asked.
using WriterList = std::map<uint64_t, uint64_t>;

// For all but a request.
std::string CommandOf(command::Kind kind, std::initializer_list<uint64_t> numbers);

// Replaces *to. `caller` may be null, and `message` is the encoded request.
void EncodeRequestCommand(command::Kind kind, uint64_t time_ms, const auth::Caller* caller,
                          std::string_view message, std::string* to);
struct RequestCommand {
  uint64_t time_ms = 0;
  auth::Caller caller;
  Request request;  // refers to the body
};
[[nodiscard]] bool DecodeRequestCommand(std::string_view body, RequestCommand* to);

// The rules that need no state. InvalidArgument says which is broken.
Status CheckWrite(const Write& write);

}  // namespace cairn::volumes
