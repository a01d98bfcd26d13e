// The frames by which a replica hands commands to the leader. Format:
// docs/reference/formats/wire.md, "Forwarded commands".
#pragma once

#include <cstdint>
#include <vector>

#include "src/base/bytes.h"
#include "src/base/status.h"
#include "src/base/types.h"
#include "src/net/transport/transport.h"
#include "src/replication/replica/frame_kind.h"

namespace cairn::replica {

// Commands for the leader of `term`, and of no other.
struct Forward {
  GroupId group;
  Term term;
  uint64_t incarnation = 0;
  // The sender has settled every command below this number. Any that still arrive are late copies.
  uint64_t settled_below = 0;
  std::vector<SharedBytes> commands;  // tagged
};

// The leader of `term` has too much uncommitted. None of these commands was appended, nor will be.
//
// There is no refusal for "I do not lead in that term". The addressed node did lead it once, and
// may not remember whether it appended an earlier copy. It can safely stay silent, because the
// first entry of a later term tells the sender.
struct ForwardRefused {
  GroupId group;
  Term term;
  uint64_t incarnation = 0;
  std::vector<uint64_t> sequences;
};

// A membership change, only for the leader of `term`. The leader decides what it means for the
// configuration, and whether it is allowed.
struct ConfForward {
  GroupId group;
  Term term;
  uint64_t incarnation = 0;
  uint64_t settled_below = 0;
  SharedBytes command;  // tagged
};

// The leader of `term` has not appended the change and never will. This is the reason.
struct ConfRefused {
  GroupId group;
  Term term;
  uint64_t incarnation = 0;
  uint64_t sequence = 0;
  Status why;
};

transport::Frame EncodeForward(const Forward& forward);
transport::Frame EncodeForwardRefused(const ForwardRefused& refused);
// Errors: InvalidArgument if the bytes are not such a frame.
Result<Forward> DecodeForward(const SharedBytes& payload);
Result<ForwardRefused> DecodeForwardRefused(const SharedBytes& payload);

transport::Frame EncodeConfForward(const ConfForward& forward);
transport::Frame EncodeConfRefused(const ConfRefused& refused);
Result<ConfForward> DecodeConfForward(const SharedBytes& payload);
Result<ConfRefused> DecodeConfRefused(const SharedBytes& payload);

}  // namespace cairn::replica
