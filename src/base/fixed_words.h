// Most wires carry an error as a code and a text: gRPC, the relay, and the frames of earlier
// releases. If the receiver needs the Reason, the text contains fixed words. The sender takes them
// from here, and the code that reads the wire turns them back into the Reason.
//
// The words belong to the protocol, so they never change. etcd's own are in frontend/etcd/errors.h.
#pragma once

#include <string>
#include <string_view>

#include "src/base/status.h"

namespace cairn {

// The reason must have fixed words.
std::string FixedWords(Reason reason);

// kNone if the text has no fixed words.
Reason ReasonIn(std::string_view text);

// For an error that has just come from a wire. Only its reason changes.
Status WithReason(Status received);

}  // namespace cairn
