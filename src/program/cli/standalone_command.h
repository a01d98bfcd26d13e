// `cairn standalone`: one member that serves only S3, and starts as MinIO's container does.
//
// It first runs the member as a child without S3's ports, and applies the keys and buckets. Then it
// becomes `cairn server`. So no client or health check ever meets a missing bucket or an old password.
#pragma once

#include "src/services/frontend/command.h"

namespace cairn::cli {

frontend::Command StandaloneCommand();

}  // namespace cairn::cli
