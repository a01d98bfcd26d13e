// Guard: the conditions under which a command may be applied: who asked for it, and the fence that
// it depends on. It travels in front of the command, in a command of kind kGuarded:
//
//     kGuarded | length of the guard (varint) | guard | kind | body
//
// Every member judges it when it applies the entry (guard_applier.h), on the same state. So neither
// a change of permissions nor the loss of a lock can slip in between the check and the write.
//
// A request id travels in front of both, in a command of kind kOnce:
//
//     kOnce | id | hash of the request (8 bytes) | the command, guarded or not
//
// A command without conditions has no guard and costs nothing.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "src/store/command/command.h"

namespace cairn::etcd {

// These two came with version::kObjects.
inline constexpr command::Kind kOnce{35};
inline constexpr command::Kind kForgetRequests{36};
inline constexpr size_t kRequestIdBytes = 16;

// Refers to bytes of others. docs/reference/formats/records.md#commands describes the message.
struct Guard {
  // auth::Caller: who asks. Empty: nobody in particular.
  std::string_view user = {};
  uint64_t user_since = 0;
  // The command does nothing unless this key has existed since this revision, which is positive.
  // The key of a lock that somebody holds. Empty: no fence.
  std::string_view fence_key = {};
  int64_t fence_revision = 0;
  // The command does nothing if one with this id was applied (request_records.h). Empty: no id.
  std::string_view request_id = {};
  uint64_t request_hash = 0;

  // Whether it needs no kGuarded.
  bool empty() const { return user.empty() && fence_key.empty(); }
};

// Replaces *to with the command, behind its guard. An empty guard is left out.
//
// What changes the configuration (kMemberAdd, kMemberRemove, kMemberPromote, kMemberRestore) must
// not have a guard, because it can no longer be refused when it is applied. Its permission is
// checked before it is proposed, as in etcd.
void EncodeCommand(const Guard& guard, command::Kind kind, std::string_view message,
                   std::string* to);

struct GuardedCommand {
  Guard guard;
  command::Kind kind{};
  std::string_view body;
};
// Takes the body of a kGuarded apart. Nothing if it is malformed: also if there is no condition in
// it, if the command within is itself guarded, or changes the configuration.
std::optional<GuardedCommand> DecodeGuarded(std::string_view body);
// Undoes EncodeCommand, whatever the guard was. Nothing if the command is malformed.
std::optional<GuardedCommand> DecodeCommand(command::Kind kind, std::string_view body);
std::optional<GuardedCommand> DecodeCommand(std::string_view command);
// The command within the body of a kOnce that DecodeCommand accepts.
inline std::string_view WithoutRequestId(std::string_view body) {
  return body.substr(kRequestIdBytes + sizeof(Guard::request_hash));
}

}  // namespace cairn::etcd
