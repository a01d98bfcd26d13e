// Call: the one declaration of a call for operators. The server (call_table.h), the commands, the
// console, the audit log and docs/reference/rights.md all follow from it. Each service declares its
// calls in a header of its own: docs/internals/adding.md has the steps.
//
// A request or an answer is a protobuf message, a type that src/base/fields.h can encode, a
// std::string for plain bytes, or Empty.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <type_traits>

#include "src/base/audit.h"
#include "src/base/fields.h"
#include "src/base/proto.h"
#include "src/base/status.h"

namespace cairn::frontend {

// Who may make a call while the store has users.
enum class Permission : uint8_t { kAnybody, kUser, kRoot };

struct Serving {
  enum Members : uint8_t { kVoters, kLearnersToo, kStoppedToo };

  Members members = kVoters;
  // A member catches up before it checks the permission, so that it knows the newest users. Without
  // this, it does so only before it refuses.
  bool needs_leader = true;
};
inline constexpr Serving kByAllMembers{.members = Serving::kStoppedToo};

// Whether the audit log counts a request as a change. It sees the bytes, because it also runs for
// callers that will be refused.
using Changes = bool (*)(std::string_view request);
inline bool AlwaysChanges(std::string_view) { return true; }
inline bool OnlyReads(std::string_view) { return false; }
// The handler calls audit::Write for its changes.
inline bool WritesOwnLine(std::string_view) { return false; }
template <uint32_t... kFields>
bool HasAnyOf(std::string_view message) {
  for (ProtoReader r(message); r.Next();) {
    if (((r.key() >> 3 == kFields) || ...)) return true;
  }
  return false;
}
// The last one counts, as for the handler.
inline std::string_view BytesIn(std::string_view message, uint32_t field) {
  std::string_view bytes;
  for (ProtoReader r(message); r.Next();) {
    if (r.key() == ProtoKey(field, ProtoType::kBytes)) bytes = r.bytes();
  }
  return bytes;
}

struct CallSpec {
  const char* path;
  Permission permission;
  Changes changes;
  Serving serving;
};

// The audit log shows the harmless fields of a protobuf request by itself. For any other type, give
// a Describe in place of `Changes`. It runs before the handler, and again with a successful answer.
template <class RequestType, class AnswerType>
struct Call : CallSpec {
  using Request = RequestType;
  using Answer = AnswerType;
  using Describe = audit::Details (*)(const Request& request, const Answer* answer);

  constexpr Call(const char* its_path, Permission needed, Changes rule, Serving by = {})
      : CallSpec{its_path, needed, rule, by} {}
  constexpr Call(const char* its_path, Permission needed, Describe rule, Serving by = {})
      : CallSpec{its_path, needed, AlwaysChanges, by}, describe(rule) {}

  Describe describe = nullptr;
};

// It is sent as no bytes. Its reader ignores any, so a later release may add some.
struct Empty {};

template <class Message>
std::string Serialize([[maybe_unused]] const Message& message) {
  if constexpr (std::is_same_v<Message, Empty>) {
    return {};
  } else if constexpr (std::is_same_v<Message, std::string>) {
    return message;
  } else if constexpr (requires { message.SerializeAsString(); }) {
    return message.SerializeAsString();
  } else {
    return codec::Encode(message);
  }
}

template <class Message>
bool Deserialize([[maybe_unused]] std::string_view bytes, [[maybe_unused]] Message* message) {
  if constexpr (std::is_same_v<Message, Empty>) {
    return true;
  } else if constexpr (std::is_same_v<Message, std::string>) {
    *message = bytes;
    return true;
  } else if constexpr (requires { message->SerializeAsString(); }) {
    return message->ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
  } else {
    return codec::Decode(bytes, *message);
  }
}

inline Status MalformedCall() { return {StatusCode::kInvalidArgument, "the request is malformed"}; }
inline Status MalformedAnswer() {
  return {StatusCode::kInternal, "the member's answer is malformed"};
}

template <class Answer>
Result<Answer> ParseAnswer(const Result<std::string>& bytes) {
  if (!bytes.ok()) return bytes.status();
  Answer answer{};
  if (frontend::Deserialize(*bytes, &answer)) return answer;
  return MalformedAnswer();
}

}  // namespace cairn::frontend
