// Reads the body of a request that holds an XML document.
#pragma once

#include <absl/functional/any_invocable.h>

#include <string_view>

#include "src/services/s3/gateway/call.h"

namespace cairn::s3 {

// `then` gets the whole body, which may be empty, if all its hashes are right. Otherwise the call
// fails. This uses Call::Keep and Call::Admit.
void ReadDocument(Call& call, absl::AnyInvocable<void(std::string_view)> then);

}  // namespace cairn::s3
