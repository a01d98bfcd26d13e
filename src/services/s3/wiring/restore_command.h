// `cairn bucket create` from a backup, and `cairn bucket unlock`.
#pragma once

#include "src/services/s3/wiring/verbs.h"

namespace cairn::s3 {

Printed RestoreBucket(RootClient& cluster, const Invocation& call);
Printed UnlockBucket(RootClient& cluster, const Invocation& call);

}  // namespace cairn::s3
