// The encoding of a Message: docs/reference/formats/wire.md#raft-messages. Entry data is not copied
// on the way in. On the way out only small pieces are copied, where a copy is cheaper than one more
// piece.
#pragma once

#include <string>
#include <vector>

#include "src/base/bytes.h"
#include "src/base/status.h"
#include "src/raft/message.h"

namespace cairn::raft {

// A payload in pieces: `head`, then the slices of `body` in order.
struct EncodedMessage {
  std::string head;
  std::vector<SharedBytes> body;
};

struct DecodedMessage {
  GroupId group;
  Message message;
};

EncodedMessage Encode(GroupId group, const Message& message);

// `payload` is one complete encoded message. The data of the entries are slices of it. Returns
// InvalidArgument with the reason for anything that Encode would not produce.
Result<DecodedMessage> Decode(const SharedBytes& payload);

}  // namespace cairn::raft
