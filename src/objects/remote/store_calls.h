// The calls by which a process outside the members uses the store `files`
// (docs/reference/formats/data-port.md#the-store). This is the member's end, and their encoding.
#pragma once

#include <string>
#include <string_view>

#include "src/base/status.h"

namespace cairn::objects {

class Client;
class DataNode;

// Both are on the same loop. `client` must exist in each turn in which `node` does. `never_alone` is
// as in SessionOptions.
void ServeStore(DataNode& node, Client& client, bool never_alone);

// The result of such a call. An error in it comes from the store, not from the connection.
std::string EncodeOutcome(const Result<std::string>& outcome);
// Internal, with an unknown outcome, if the bytes are malformed.
Result<std::string> DecodeOutcome(std::string_view fields);

}  // namespace cairn::objects
