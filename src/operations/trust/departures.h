// A member's side of `cairn leave`. The machine's certificates end with its removal, so it tells the rest
// by a secret.
#pragma once

#include "src/operations/trust/parts.h"

namespace cairn::pki {

Reply<frontend::Empty> NoteLeaving(Parts& parts, const Incoming<kLeavingCall>& call);
Reply<frontend::Empty> NoteLeft(Parts& parts, const Incoming<kLeftCall>& call);

}  // namespace cairn::pki
