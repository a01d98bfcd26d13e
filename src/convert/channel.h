// How cairn talks to cairn-convert, whose stdin is a socket. A message is a list of strings. A
// request begins with its verb, and a reply with a StatusCode and its text. The program sends the
// first reply unasked, when it has opened the set.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"

namespace cairn::convert {

// The program's first argument. Raise it when a message changes, or the format of the tables.
inline constexpr char kProtocol[] = "--protocol=1";

// clang-format off
namespace verb {                                     // request                  reply
inline constexpr char kSize[] = "size";              //                          bytes
inline constexpr char kGet[] = "get";                // family, key              the value, if any
inline constexpr char kScan[] = "scan";              // family, from, bytes      key, value, key...
inline constexpr char kVerify[] = "verify";
inline constexpr char kParts[] = "parts";            //                          name, bytes, name...
inline constexpr char kVerifyPart[] = "verify-part"; // name
inline constexpr char kCheckRoom[] = "check-room";
inline constexpr char kConvert[] = "convert";        // the last request
}  // namespace verb
// clang-format on

using Message = std::vector<std::string>;

// Both block. False and nothing: the other end is gone.
bool SendMessage(int socket, const Message& message);
std::optional<Message> ReceiveMessage(int socket);

Message EncodeReply(Result<Message> reply);
Result<Message> DecodeReply(Message reply);

// Numbers are decimal.
uint64_t NumberIn(std::string_view text);

}  // namespace cairn::convert
