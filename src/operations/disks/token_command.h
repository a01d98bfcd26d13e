// The verbs of `cairn node` that make and end tokens (docs/operating/tokens.md).
#pragma once

#include "src/services/objects/verbs.h"

namespace cairn::objects {

Printed AddNode(RootClient& cluster, const Invocation& call);
Printed RemoveNode(RootClient& cluster, const Invocation& call);
Printed ListTokens(RootClient& cluster, const Invocation& call);
Printed RevokeTokens(RootClient& cluster, const Invocation& call);
Printed ReplaceSecret(RootClient& cluster, const Invocation& call);
Printed RetireOldTokens(RootClient& cluster, const Invocation& call);

}  // namespace cairn::objects
