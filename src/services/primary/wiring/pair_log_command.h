// `cairn pair log` and `cairn pair skip` (docs/using/survive.md#cairn-pair).
#pragma once

#include "src/services/frontend/command.h"

namespace cairn::primary {

Result<int> RunLogVerb(const frontend::Invocation& call);

}  // namespace cairn::primary
