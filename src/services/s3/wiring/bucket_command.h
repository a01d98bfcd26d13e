// `cairn bucket` (docs/operating/objects.md).
#pragma once

#include "src/services/frontend/command.h"

namespace cairn::s3 {

frontend::Command BucketCommand();

}  // namespace cairn::s3
