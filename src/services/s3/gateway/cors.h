// CORS: which pages a browser may let use a bucket. It gives no right; each request is still signed.
#pragma once

#include <absl/functional/any_invocable.h>

#include "src/services/s3/gateway/call.h"

namespace cairn::s3 {

// For OPTIONS, and for a request with Origin. `then` gets the fields that allow it, if any. An
// OPTIONS that no rule allows fails instead.
void ApplyCors(Call& call, absl::AnyInvocable<void(NamedValues)> then);

}  // namespace cairn::s3
