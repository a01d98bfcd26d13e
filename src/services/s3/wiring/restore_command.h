// `cairn bucket create` from a backup, and `cairn bucket unlock`.
#pragma once

#include "src/services/objects/verbs.h"

namespace cairn::s3 {

client::Printed RestoreBucket(frontend::RootClient& cluster, const frontend::Invocation& call);
client::Printed UnlockBucket(frontend::RootClient& cluster, const frontend::Invocation& call);

}  // namespace cairn::s3
