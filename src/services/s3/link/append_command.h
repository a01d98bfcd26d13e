// `cairn objects append`: appends the lines of stdin to an object, each exactly once.
#pragma once

#include "src/services/frontend/command.h"

namespace cairn::s3 {

Result<int> AppendLines(const frontend::Invocation& call);

}  // namespace cairn::s3
